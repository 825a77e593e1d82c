// Command goclient is a workload that uses S3 with the default settings of an SDK that ignores AWS_ENDPOINT_URL. It
// stores the object "go" in $BUCKET, with the host that it calls as its content, and then waits to be stopped.
package main

import (
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/s3"
)

func main() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	client := s3.New(session.Must(session.NewSession()))
	_, err := client.PutObject(&s3.PutObjectInput{
		Bucket: new(os.Getenv("BUCKET")), Key: new("go"), Body: strings.NewReader(client.Endpoint),
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	<-stop
}
