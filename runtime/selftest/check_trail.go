package selftest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
)

const trailBucketPolicy = `{"Statement":[{"Effect":"Allow","Principal":{"Service":"cloudtrail.amazonaws.com"},
	"Action":["s3:GetBucketAcl","s3:PutObject"],"Resource":["arn:aws:s3:::%[1]s","arn:aws:s3:::%[1]s/*"]}]}`

// checkTrail creates a trail through the node's gateway, and waits for its first log file.
func (s *session) checkTrail(ctx context.Context, t *target) error {
	gateway, err := s.gatewayOf(ctx, t)
	if err != nil {
		return err
	}
	name := uniqueName()
	if err := s.createBucket(ctx, gateway, "/"+name); err != nil {
		return err
	}
	policy := fmt.Appendf(nil, trailBucketPolicy, name)
	if _, err := gateway.send(ctx, "s3", http.MethodPut, "/"+name+"?policy=", nil, policy); err != nil {
		return during("PutBucketPolicy", err)
	}
	err = await(ctx, func() error {
		err := gateway.call(ctx, "cloudtrail", "CreateTrail", object{"Name": name, "S3BucketName": name}, nil)
		if err != nil && strings.Contains(err.Error(), "MaximumNumberOfTrails") {
			return pending("the checks of other nodes use all of the account's trails")
		}
		return err
	})
	if err != nil {
		return err
	}
	call := func(operation string, out any) error {
		return gateway.call(ctx, "cloudtrail", operation, object{"Name": name}, out)
	}
	// The update is an event to deliver, and stopping delivers it immediately.
	for _, operation := range []string{"StartLogging", "UpdateTrail", "StopLogging"} {
		if err := call(operation, nil); err != nil {
			return err
		}
	}
	return await(ctx, func() error {
		var status struct {
			LatestDeliveryTime  float64
			LatestDeliveryError string
		}
		switch err := call("GetTrailStatus", &status); {
		case err != nil:
			return err
		case status.LatestDeliveryError != "":
			return fmt.Errorf("the trail cannot deliver: %s", status.LatestDeliveryError)
		case status.LatestDeliveryTime == 0:
			return pending("the trail has delivered no file")
		}
		return call("DeleteTrail", nil)
	})
}
