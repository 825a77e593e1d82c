// Package apiaccess decides which variables and files a container gets so that its AWS SDKs call this cloud and trust
// it. The cloud's root certificate is added to the image's own roots, and no variable that is already set changes.
package apiaccess
