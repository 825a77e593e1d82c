// Package ecr is the container registry: ECR's API and the OCI distribution protocol. Both run in the gateway, which
// streams layers to and from the object store. The bucket spinifex-ecr is a table with these rows:
//
//	r/<account>/<name>           a repository
//	i/<repository id>/<digest>   an image, with its tags
//	t/<repository id>/<tag>      the image that has a tag, if that image agrees
//	l/<repository id>/<digest>   a link: the repository has this layer, configuration or manifest
//	u/<repository id>/<id>       an upload under way
//	b/<digest>                   a blob, stored once for all repositories that link it
//	b/<repository id>/<digest>   a blob of a repository with a KMS key, which shares none
//	g/<account>                  the registry's policy and scanning configuration
//	n/<account>                  how many repositories it has
//	e/<time>/<id>                an event, written with its change and deleted once it is published
//	x/<repository id>            a deleted repository whose rows are still to be removed
//
// A repository gets a link only by an upload of the content, or by a mount that the caller may pull from, so a digest
// alone gives no access to another account's layer.
//
// An image can have more layers than a transaction can read. So a push checks them first, and commits only if nothing
// was removed from the repository since; a removal commits only if nothing was pushed since it saw what is unused.
// The holder of ecr.maintain applies lifecycle policies, removes what is unused, and publishes leftover events.
package ecr
