package runtimes

import (
	"runtime"
	"slices"
	"strings"
)

// Provided is the runtime of functions that bring their own bootstrap program.
const Provided = "provided.al2023"

// IsProvided reports whether a runtime is Provided or an earlier version of it. Such a runtime has no packages.
func IsProvided(name string) bool { return language(name) == language(Provided) }

// Bootstrap starts every runtime. AWS's own images have it at the same path.
const Bootstrap = "/var/runtime/bootstrap"

// The languages that need more than their files.
const (
	python = "python"
	nodejs = "nodejs"
	java   = "java"
)

// language returns a runtime's name without its version.
func language(name string) string {
	if at := strings.IndexAny(name, ".0123456789"); at >= 0 {
		return name[:at]
	}
	return name
}

// HasInterpreters reports whether Python and Node.js are pinned for this host's architecture.
func HasInterpreters() bool { return runtime.GOARCH == "amd64" || runtime.GOARCH == "arm64" }

// Names returns the names of the built-in runtimes.
func Names() []string {
	names := []string{"provided.al2", Provided}
	if HasInterpreters() {
		names = append(names, "nodejs20.x", "nodejs22.x", "nodejs24.x", "nodejs26.x")
		names = append(names, "python3.9", "python3.10", "python3.11")
		names = append(names, "python3.12", "python3.13", "python3.14", "python3.15")
	}
	if runtime.GOARCH == "amd64" {
		names = append(names, "java17", "java21", "java25")
	}
	slices.Sort(names)
	return names
}

// Has reports whether a runtime is built in.
func Has(name string) bool { return slices.Contains(Buildable(), name) }

// BasePackages returns the Debian packages of the layer that all runtimes share.
func BasePackages() []string { return []string{"ca-certificates", "libstdc++6", "netbase", "tzdata"} }

// environment returns the variables that AWS sets for a runtime, whatever the function is.
func environment(name string) []string {
	env := []string{
		"LANG=en_US.UTF-8",
		"TZ=:UTC",
		"PATH=/var/lang/bin:/usr/local/bin:/usr/bin/:/bin:/opt/bin",
		"LD_LIBRARY_PATH=/var/lang/lib:/lib64:/usr/lib64:/var/runtime:/var/runtime/lib:/var/task:/var/task/lib:/opt/lib",
		"LAMBDA_TASK_ROOT=/var/task",
		"LAMBDA_RUNTIME_DIR=/var/runtime",
	}
	if !IsProvided(name) && name != Emulator {
		env = append(env, "AWS_EXECUTION_ENV=AWS_Lambda_"+name)
	}
	return env
}
