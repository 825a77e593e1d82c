// Command spinifex is the whole cloud in one binary. "spinifex up" runs every role of a node; daemon, awsgw, dns, vpcd
// and agent run one role each; the other commands inspect and manage a cloud.
//
// It reads flags and configuration and passes them to runtime/daemon, which runs roles, and to the packages that
// implement the other commands: runtime/operator, or one for the subject, such as runtime/backup. Results go to
// standard output, logs and errors to standard error. The exit statuses are listed in main.go.
package main
