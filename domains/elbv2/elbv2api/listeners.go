package elbv2api

import (
	"context"
	"net/netip"
)

// Listener is a listener as clients in its VPC reach it.
type Listener struct {
	VPC string
	// Addresses are the private IPv4 addresses of the zones that DNS returns, with the listener's port.
	Addresses []netip.AddrPort
}

// Listeners tells VPC links where listeners are.
type Listeners interface {
	// Listener returns ErrNotFound unless the account has a listener with the ARN.
	Listener(ctx context.Context, account, arn string) (Listener, error)
}
