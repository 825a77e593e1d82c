// Package host tests spinifex host setup and what works after it. Each test has a network and an /etc of its own.
package host
