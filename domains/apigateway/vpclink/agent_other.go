//go:build !linux

package vpclink

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
)

// AgentLoops returns nothing, because only Linux has VPCs.
func AgentLoops(domainapi.Host, func(ctx context.Context, id, namespace, device string) error) []domainapi.Loop {
	return nil
}
