package daemon

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/mulgadc/spinifex/domains/acm/acmapi"
	"github.com/mulgadc/spinifex/domains/admission/quota"
	"github.com/mulgadc/spinifex/domains/apigateway"
	"github.com/mulgadc/spinifex/domains/dns"
	"github.com/mulgadc/spinifex/domains/domainapi"
	"github.com/mulgadc/spinifex/domains/ecs/ecsapi"
	"github.com/mulgadc/spinifex/domains/eks"
	"github.com/mulgadc/spinifex/domains/elbv2"
	"github.com/mulgadc/spinifex/domains/lambda/invoke"
	"github.com/mulgadc/spinifex/domains/machines"
	"github.com/mulgadc/spinifex/domains/s3"
	"github.com/mulgadc/spinifex/domains/sts"
)

// lateDeps lists the dependencies that are created after a service that uses them.
type lateDeps struct {
	// For the invoker, with which all services are built.
	services    late[domainapi.Domains]
	sessions    late[*sts.Service]
	quotas      late[*quota.Service]
	s3          late[*s3.Service]
	invocations late[*invoke.Service]

	balancers    late[*elbv2.Service]      // for Certificate Manager
	certificates late[acmapi.Certificates] // for API Gateway
	clusters     late[*eks.Service]        // for STS
	machines     late[*machines.Service]   // for its own periodic sweep
	networks     late[apigateway.Networks] // for API Gateway
	platformDNS  late[*dns.Service]        // for Route 53
	registries   late[ecsapi.Registries]   // for ECS

	checks []func() error // one for each call of need
}

// check returns an error that names each dependency that is needed, but has not been set.
func (d *lateDeps) check() error {
	var errs []error
	for _, check := range d.checks {
		errs = append(errs, check())
	}
	return errors.Join(errs...)
}

// late is a dependency that is created after its user. It is set before any loop starts, so it needs no lock.
type late[T any] struct {
	value T
	isSet bool
	users []func(T)
}

// need returns a function that reads l once the wiring is complete. The start fails if nothing sets l.
func (l *late[T]) need(all *lateDeps) func() T {
	all.checks = append(all.checks, l.check)
	return func() T {
		if err := l.check(); err != nil {
			panic(err)
		}
		return l.value
	}
}

// passTo is need for a user that takes the dependency through a setter.
func (l *late[T]) passTo(all *lateDeps, use func(T)) {
	get := l.need(all)
	if l.isSet {
		use(get())
		return
	}
	l.users = append(l.users, use)
}

func (l *late[T]) set(value T) {
	l.value = value
	l.isSet = true
	for _, use := range l.users {
		use(value)
	}
}

func (l *late[T]) check() error {
	if l.isSet {
		return nil
	}
	return fmt.Errorf("a service needs %s, which the wiring has not set", reflect.TypeFor[T]())
}
