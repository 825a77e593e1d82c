package scheduler

import (
	"context"
	"fmt"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
)

func encryptionContext(scheduleARN string) kmsapi.Context {
	return kmsapi.Context{"aws:scheduler:schedule:arn": scheduleARN}
}

func sealContext(sc *schedule) string { return "scheduler input " + sc.Account + " " + sc.ID }

func asCaller(call *aws.Call) aws.Identity {
	return aws.Identity{Service: servicePrincipal, Caller: call}
}

// sealInput stores the input in a schedule. With a KMS key it also encrypts an empty input, so that disabling the key
// stops every schedule that names it.
func (s *Service) sealInput(ctx context.Context, call *aws.Call, sc *schedule, input string) error {
	data := []byte(input)
	var err error
	if sc.KMSKey != "" {
		if _, err := s.keys.Resolve(ctx, asCaller(call), sc.KMSKey); err != nil {
			return explainKMSError(err)
		}
		data, _, err = kmsapi.SealEnvelope(ctx, s.keys, asCaller(call), sc.KMSKey, data, encryptionContext(s.arnOf(sc)))
		if err != nil {
			return explainKMSError(err)
		}
	}
	if len(data) > 0 {
		sc.Input, err = s.host.Sealer.Seal(data, sealContext(sc))
	}
	return err
}

// unseal returns the input, or its envelope if the schedule has a KMS key.
func (s *Service) unseal(sc *schedule) ([]byte, error) {
	if sc.Input == "" {
		return nil, nil
	}
	data, err := s.host.Sealer.Open(sc.Input, sealContext(sc))
	if err != nil {
		return nil, fmt.Errorf("open the input of schedule %s: %w", sc.path(), err)
	}
	return data, nil
}

// openInput returns the input for the caller.
func (s *Service) openInput(ctx context.Context, call *aws.Call, sc *schedule) (string, error) {
	data, err := s.unseal(sc)
	if err == nil && sc.KMSKey != "" {
		data, err = kmsapi.OpenEnvelope(ctx, s.keys, asCaller(call), data, encryptionContext(s.arnOf(sc)))
	}
	return string(data), explainKMSError(err)
}

func explainKMSError(err error) error {
	refusal, ok := kmsapi.AsError(err)
	if !ok || refusal.Code == kmsapi.CodeAccessDenied {
		return err
	}
	return invalid("The KMS key of the schedule cannot be used: %s: %s", refusal.Code, refusal.Message)
}
