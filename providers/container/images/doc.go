// Package images keeps the images of a host: each layer once, as a directory that containers have below their own.
//
//	refs/<reference>     the digest that a reference had when it was pulled
//	pulls/<hash>         the same for a tenant's reference
//	<digest>.json        an image: its configuration and its layers
//	layers/<id>          the files of a layer, with deletions as overlayfs has them
//
// What is half-way is under another name until it is whole, so a pull that is cut off leaves nothing that is taken for an
// image.
package images
