# "terraform destroy" deletes all notes: an example leaves nothing behind.

resource "aws_s3_bucket" "notes" {
  bucket_prefix = "notes-"
  force_destroy = true
  tags          = { Application = "notes" }
}

resource "aws_db_subnet_group" "notes" {
  name       = "notes"
  subnet_ids = aws_subnet.private[*].id
}

resource "aws_db_instance" "notes" {
  identifier                  = "notes"
  engine                      = "postgres"
  instance_class              = "db.t3.micro"
  allocated_storage           = 20
  multi_az                    = var.multi_az
  db_name                     = "notes"
  username                    = "notes"
  manage_master_user_password = true
  db_subnet_group_name        = aws_db_subnet_group.notes.name
  vpc_security_group_ids      = [aws_security_group.database.id]
  skip_final_snapshot         = true
}
