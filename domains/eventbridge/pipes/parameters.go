package pipes

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/mulgadc/spinifex/domains/eventbridge/targets"
	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/pipes"
)

// maxParameterBytes bounds a pipe's record, which every daemon keeps in memory.
const maxParameterBytes = 64 << 10

// parameters are the settings that may contain secrets.
type parameters struct {
	Source     api.PipeSourceParameters     `json:"source"`
	Enrichment api.PipeEnrichmentParameters `json:"enrichment"`
	Target     api.PipeTargetParameters     `json:"target"`
}

func sealContext(p *pipe) string { return "pipe parameters " + p.Account + " " + p.ID }

// encryptionContext has two spellings, because AWS's guide names one and uses the other in its key policy.
func (s *Service) encryptionContext(p *pipe) kmsapi.Context {
	return kmsapi.Context{"aws:pipe:arn": s.arnOf(p), "aws:pipes:arn": s.arnOf(p)}
}

// seal stores parameters in a pipe. The pipe's role uses the KMS key.
func (s *Service) seal(ctx context.Context, p *pipe, params *parameters) (err error) {
	data := []byte(targets.Marshal(params))
	if len(data) > maxParameterBytes {
		return invalid("The parameters of a pipe can have at most %d bytes.", maxParameterBytes)
	}
	if p.KMSKey != "" {
		data, _, err = kmsapi.SealEnvelope(ctx, s.keys, s.roleOf(p, ""), p.KMSKey, data, s.encryptionContext(p))
		if err != nil {
			return explainKMSError(err)
		}
	}
	if p.Parameters, err = s.host.Sealer.Seal(data, sealContext(p)); err != nil {
		return err
	}
	_, err = s.open(ctx, p) // a role that may only encrypt would leave the pipe unreadable
	return err
}

func (s *Service) open(ctx context.Context, p *pipe) (*parameters, error) {
	return s.openAs(ctx, p, s.roleOf(p, ""))
}

// openForCall falls back to the caller's own permission for the KMS key. Tools describe a pipe before they change or
// delete it, so they could not otherwise repair one whose role is gone.
func (s *Service) openForCall(ctx context.Context, call *aws.Call, p *pipe) (*parameters, error) {
	params, roleErr := s.open(ctx, p)
	if roleErr == nil {
		return params, nil
	}
	params, err := s.openAs(ctx, p, aws.Identity{Service: servicePrincipal, Caller: call})
	if err != nil && !targets.Unavailable(err) {
		return nil, roleErr
	}
	return params, err
}

func (s *Service) openAs(ctx context.Context, p *pipe, as aws.Identity) (*parameters, error) {
	data, err := s.host.Sealer.Open(p.Parameters, sealContext(p))
	if err != nil {
		return nil, fmt.Errorf("open the parameters of pipe %s: %w", p.Name, err)
	}
	if p.KMSKey != "" {
		if data, err = kmsapi.OpenEnvelope(ctx, s.keys, as, data, s.encryptionContext(p)); err != nil {
			return nil, explainKMSError(err)
		}
	}
	params := &parameters{}
	return params, json.Unmarshal(data, params)
}

func explainKMSError(err error) error {
	if targets.Unavailable(err) {
		return err
	}
	return invalid("The role of the pipe cannot use its KMS key: %s", targets.Explain(err))
}
