// Package sns tests SNS on the real binary, with the AWS SDK, boto3, and HTTP and mail servers on loopback.
package sns
