terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.46"
    }
  }
}

variable "domain" {
  description = "The name of a new hosted zone, at which the application is served"
  type        = string
  default     = "notes.example.com"
}

variable "image_tag" {
  description = "The tag of the application's image in the repository"
  type        = string
  default     = "v1"
}

variable "tasks" {
  description = "How many copies of the application run"
  type        = number
  default     = 1
}

variable "multi_az" {
  description = "Whether the database has a standby that takes over when the primary is lost"
  type        = bool
  default     = false
}

data "aws_region" "current" {}

output "url" {
  value = "https://${aws_route53_record.app.name}/"
}

output "load_balancer" {
  value = aws_lb.app.dns_name
}

output "repository" {
  value = aws_ecr_repository.app.repository_url
}

output "environment" {
  description = "The application's settings, for running it on EKS or an instance"
  value       = local.environment
}
