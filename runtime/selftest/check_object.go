package selftest

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"
)

const objectSize = 1 << 20

// checkObject stores an object through the node's gateway, and reads it through that and the local one.
func (s *session) checkObject(ctx context.Context, t *target) error {
	gateway, err := s.gatewayOf(ctx, t)
	if err != nil {
		return err
	}
	bucket := "/" + uniqueName()
	if err := s.createBucket(ctx, gateway, bucket); err != nil {
		return err
	}
	content := make([]byte, objectSize)
	_, _ = rand.Read(content) // never fails
	if _, err := gateway.send(ctx, "s3", http.MethodPut, bucket+"/object", nil, content); err != nil {
		return during("PutObject", err)
	}
	for _, reader := range []*client{gateway, s.api} {
		got, err := reader.send(ctx, "s3", http.MethodGet, bucket+"/object", nil, nil)
		if err != nil {
			return during("GetObject at "+reader.endpoint, err)
		}
		if !bytes.Equal(got, content) {
			return fmt.Errorf("the object read at %s differs from the one that was stored", reader.endpoint)
		}
	}
	return nil
}

func (s *session) createBucket(ctx context.Context, gateway *client, path string) error {
	var location []byte
	if region := s.cfg.AWS.Region; region != "us-east-1" {
		location = fmt.Appendf(nil,
			"<CreateBucketConfiguration><LocationConstraint>%s</LocationConstraint></CreateBucketConfiguration>",
			region)
	}
	_, err := gateway.send(ctx, "s3", http.MethodPut, path, nil, location)
	return during("CreateBucket", err)
}

func uniqueName() string { return resourceName + "-" + strings.ToLower(rand.Text()) }
