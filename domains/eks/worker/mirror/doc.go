// Package mirror is the registry that a node's containerd asks first for every image.
//
// It has the pause image, which it makes of a program on the node, and passes requests for this cloud's repositories on
// to the gateway with a login of the node's role. For anything else it answers 404, and containerd goes to the image's
// own registry, which never sees that login.
package mirror
