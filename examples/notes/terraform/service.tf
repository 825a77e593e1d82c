locals {
  environment = {
    NOTES_BUCKET    = aws_s3_bucket.notes.bucket
    NOTES_DB_HOST   = aws_db_instance.notes.address
    NOTES_DB_SECRET = aws_db_instance.notes.master_user_secret[0].secret_arn
  }
}

resource "aws_ecr_repository" "app" {
  name         = "notes"
  force_delete = true
}

resource "aws_cloudwatch_log_group" "app" {
  name              = "/ecs/notes"
  retention_in_days = 7
}

data "aws_iam_policy_document" "tasks_assume" {
  statement {
    actions = ["sts:AssumeRole"]

    principals {
      type        = "Service"
      identifiers = ["ecs-tasks.amazonaws.com"]
    }
  }
}

# ECS uses this role to pull the image and to write its log.
resource "aws_iam_role" "execution" {
  name               = "notes-execution"
  assume_role_policy = data.aws_iam_policy_document.tasks_assume.json
}

resource "aws_iam_role_policy_attachment" "execution" {
  role       = aws_iam_role.execution.name
  policy_arn = "arn:aws:iam::aws:policy/service-role/AmazonECSTaskExecutionRolePolicy"
}

data "aws_iam_policy_document" "app" {
  statement {
    actions   = ["s3:GetObject", "s3:PutObject"]
    resources = ["${aws_s3_bucket.notes.arn}/notes/*"]
  }

  statement {
    actions   = ["secretsmanager:GetSecretValue"]
    resources = [aws_db_instance.notes.master_user_secret[0].secret_arn]
  }
}

resource "aws_iam_role" "app" {
  name               = "notes-app"
  assume_role_policy = data.aws_iam_policy_document.tasks_assume.json
}

resource "aws_iam_role_policy" "app" {
  name   = "notes"
  role   = aws_iam_role.app.name
  policy = data.aws_iam_policy_document.app.json
}

resource "aws_ecs_cluster" "main" {
  name = "notes"
}

resource "aws_ecs_task_definition" "app" {
  family                   = "notes"
  requires_compatibilities = ["FARGATE"]
  network_mode             = "awsvpc"
  cpu                      = 512
  memory                   = 1024
  execution_role_arn       = aws_iam_role.execution.arn
  task_role_arn            = aws_iam_role.app.arn

  container_definitions = jsonencode([{
    name         = "app"
    image        = "${aws_ecr_repository.app.repository_url}:${var.image_tag}"
    portMappings = [{ containerPort = 8080 }]
    environment  = [for name, value in local.environment : { name = name, value = value }]
    logConfiguration = {
      logDriver = "awslogs"
      options = {
        awslogs-group         = aws_cloudwatch_log_group.app.name
        awslogs-region        = data.aws_region.current.region
        awslogs-stream-prefix = "ecs"
      }
    }
  }])
}

resource "aws_ecs_service" "app" {
  name                              = "notes"
  cluster                           = aws_ecs_cluster.main.id
  task_definition                   = aws_ecs_task_definition.app.arn
  launch_type                       = "FARGATE"
  desired_count                     = var.tasks
  health_check_grace_period_seconds = 120

  network_configuration {
    subnets         = aws_subnet.private[*].id
    security_groups = [aws_security_group.app.id]
  }

  load_balancer {
    target_group_arn = aws_lb_target_group.app.arn
    container_name   = "app"
    container_port   = 8080
  }

  depends_on = [
    aws_iam_role_policy.app,
    aws_iam_role_policy_attachment.execution,
    aws_lb_listener.https,
    aws_route_table_association.private,
    aws_route_table_association.public,
  ]
}
