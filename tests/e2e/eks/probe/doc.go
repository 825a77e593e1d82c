// Command probe is the program in the pods of the EKS tests.
//
//	probe serve              answers HTTP and UDP on port 8080 with $GREETING and its host name
//	probe webhook DIR        is an admission webhook on port 8443, with DIR/tls.crt and DIR/tls.key
//	probe get URL            prints what http:// or udp:// answers
//	probe whoami             prints the ARN that the AWS SDK's default credentials have
//	probe put BUCKET/KEY     writes its host name to S3 with them, and prints the status
package main
