// Package eventbridge tests EventBridge on the real binary, with boto3 and AWS's SDK for Go.
package eventbridge
