// Package install installs Spinifex in the ways of docs/install.md and runs the README's first session on each (build
// tag "packages"), and tests it on the hosts of docs/ops/hosts.md (build tag "hosts"). Its tests need root and a Debian
// host. The tag "packages" also checks the files of "make release", which are built from the last commit.
package install
