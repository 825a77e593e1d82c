// Package apinames has the host names under which clients reach the cloud's AWS APIs: the cloud's own, which work in
// guests, on hosts and on the site's network, and Amazon's, which lead to the cloud in guests only.
//
// All names are in lower case and have no trailing dot.
package apinames
