// Package s3events tests S3's event notifications and ECR's events on the real binary, with boto3: delivery to a queue,
// a topic and an EventBridge rule, the validation of destinations, and a crash between a write and its delivery.
package s3events
