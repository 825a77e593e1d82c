// Package tutorial follows the README and docs/tutorial.md as a new user would, on an empty Debian 12 with systemd in
// a container. It runs only with -full, as root, on a Debian host with runc and mmdebstrap.
//
// The container reaches nothing but a mirror that the test serves. These things differ from a real machine:
//   - The programs are built outside the container, by "make package".
//   - "spinifex dev" runs the AWS CLI instead of pytest.
//   - The test installs Terraform, and "terraform init" takes the AWS provider from a directory.
//   - The Dockerfile's base image is a stand-in, built from Debian's packages of the same Python release.
//   - pip finds the Dockerfile's requirements on the mirror.
package tutorial
