// Package sns serves Amazon SNS: standard and FIFO topics that deliver to SQS queues, HTTP(S) endpoints and e-mail.
//
// The bucket spinifex-sns stores topics under "<account>.topic.<id>", and subscriptions in their topic's account under
// "<account>.subscription.<id>". Publish responds once the message is in a durable work queue. Every daemon consumes
// the work queues, so the service has no lease. A crash loses no acknowledged message, but may repeat a delivery.
package sns
