package fault

import "context"

// Write is the point before each durable write.
const Write = "write"

// Injector decides what happens at the points.
type Injector interface {
	Point(ctx context.Context, name string) context.Context
	On(name string) bool
}

// injector is nil in a release. It is a variable so that the packages with points compile to the same code with and
// without the tag fault, and share the build cache.
var injector Injector

// Install enables fault injection. Call it before starting any goroutine.
func Install(i Injector) { injector = i }

// Point marks a place where a test may stop or kill the process. It returns the context to continue with.
func Point(ctx context.Context, name string) context.Context {
	if injector == nil {
		return ctx
	}
	return injector.Point(ctx, name)
}

// On reports whether a test has enabled the named behaviour.
func On(name string) bool { return injector != nil && injector.On(name) }
