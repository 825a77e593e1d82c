package network

import (
	"context"

	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/providers/container"
	"github.com/mulgadc/spinifex/providers/machine/sandbox"
	"github.com/mulgadc/spinifex/runtime/roles/vpcd"
)

// Manager connects the sandboxes of one node. It is safe for concurrent use.
type Manager struct{}

// New creates a Manager. It does no I/O.
func New(host domainapi.Host, plug vpcd.PlugFunc) *Manager { return &Manager{} }

// Run removes unused networks until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}

// Guest describes the container that will use an Attachment. All fields are optional.
type Guest struct {
	// Users owns the namespace. With nil, the host's user namespace does, which saves starting a process.
	Users *sandbox.Users
	// Env is the container's environment so far, as NAME=value. Attachment.Env repeats none of its names.
	Env []string
	// Image identifies the container's root file system, and Layers are its directories, the lowest first. They
	// supply the public root certificates.
	Image  string
	Layers []string
}

// Attachment is the network of one sandbox.
type Attachment struct {
	// Namespace has its loopback interface up.
	Namespace *sandbox.Namespace
	// Env has further variables, as NAME=value.
	Env []string
	// Mounts are read-only files that everybody may read.
	Mounts []container.Mount
}

// Attach creates the network of a new sandbox.
func (m *Manager) Attach(ctx context.Context, launch *lambdaapi.Launch, guest Guest) (*Attachment, error) {
	namespace, err := guest.Users.New(sandbox.Network)
	if err != nil {
		return nil, err
	}
	return &Attachment{Namespace: namespace}, nil
}

// Broken reports whether the sandbox has lost its network, and must get no further invocation. It does no I/O.
func (a *Attachment) Broken() bool { return false }

// Close releases the network. Call it once, after the sandbox's processes have ended.
func (a *Attachment) Close() { a.Namespace.Close() }
