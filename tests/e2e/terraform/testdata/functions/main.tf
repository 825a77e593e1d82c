# Lambda: a function with a layer, versions, an alias, permissions, a URL and its other settings. Nothing invokes it.

variable "revision" {
  type = number
}

locals {
  # Zip files whose only file, bootstrap, contains the revision.
  packages = {
    1 = "UEsDBBQAAAAAAAAAIQC379yDAQAAAAEAAAAJAAAAYm9vdHN0cmFwMVBLAQIUAxQAAAAAAAAAIQC379yDAQAAAAEAAAAJAAAAAAAAAAAAAACAAQAAAABib290c3RyYXBQSwUGAAAAAAEAAQA3AAAAKAAAAAAA"
    2 = "UEsDBBQAAAAAAAAAIQANvtUaAQAAAAEAAAAJAAAAYm9vdHN0cmFwMlBLAQIUAxQAAAAAAAAAIQANvtUaAQAAAAEAAAAJAAAAAAAAAAAAAACAAQAAAABib290c3RyYXBQSwUGAAAAAAEAAQA3AAAAKAAAAAAA"
  }
}

resource "aws_s3_bucket" "code" {
  bucket        = "functions-code"
  force_destroy = true
}

resource "aws_s3_object" "code" {
  for_each       = local.packages
  bucket         = aws_s3_bucket.code.id
  key            = "${each.key}.zip"
  content_base64 = each.value
}

resource "aws_iam_role" "function" {
  name = "functions"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "lambda.amazonaws.com" } }]
  })
}

resource "aws_lambda_layer_version" "tools" {
  layer_name          = "tools"
  s3_bucket           = aws_s3_bucket.code.id
  s3_key              = aws_s3_object.code[1].key
  compatible_runtimes = ["provided.al2023"]
}

resource "aws_lambda_layer_version_permission" "everyone" {
  layer_name     = aws_lambda_layer_version.tools.layer_name
  version_number = aws_lambda_layer_version.tools.version
  statement_id   = "everyone"
  action         = "lambda:GetLayerVersion"
  principal      = "*"
}

resource "aws_lambda_function" "web" {
  function_name                  = "web"
  role                           = aws_iam_role.function.arn
  runtime                        = "provided.al2023"
  handler                        = "bootstrap"
  s3_bucket                      = aws_s3_bucket.code.id
  s3_key                         = aws_s3_object.code[var.revision].key
  layers                         = [aws_lambda_layer_version.tools.arn]
  memory_size                    = 128 * var.revision
  reserved_concurrent_executions = var.revision
  publish                        = true

  environment {
    variables = { REVISION = var.revision }
  }

  logging_config {
    log_format = "JSON"
  }
}

resource "aws_lambda_alias" "live" {
  name             = "live"
  function_name    = aws_lambda_function.web.function_name
  function_version = aws_lambda_function.web.version
}

resource "aws_lambda_permission" "bucket" {
  function_name = aws_lambda_function.web.function_name
  qualifier     = aws_lambda_alias.live.name
  action        = "lambda:InvokeFunction"
  principal     = "s3.amazonaws.com"
  source_arn    = aws_s3_bucket.code.arn
}

resource "aws_lambda_function_url" "web" {
  function_name      = aws_lambda_function.web.function_name
  authorization_type = "NONE"

  cors {
    allow_origins = ["*"]
    max_age       = 60 * var.revision
  }
}

resource "aws_lambda_function_event_invoke_config" "web" {
  function_name          = aws_lambda_function.web.function_name
  maximum_retry_attempts = var.revision
}

resource "aws_lambda_runtime_management_config" "web" {
  function_name     = aws_lambda_function.web.function_name
  update_runtime_on = "Auto"
}

resource "aws_lambda_function_recursion_config" "web" {
  function_name  = aws_lambda_function.web.function_name
  recursive_loop = "Allow"
}
