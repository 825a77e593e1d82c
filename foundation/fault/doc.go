// Package fault marks the points of the code where a test stops or kills the process.
//
// A point does nothing until an Injector is installed. Only a binary that is built with the tag "fault" installs one,
// from package inject, so a release contains no code that injects faults.
package fault
