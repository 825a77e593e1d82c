// Package lambdaapi has the types that the parts of Lambda share with each other and with the nodes' agents.
//
// An invocation resolves a name through the Catalog and passes a VersionRef to the Runner of some node. A Runner that
// has no idle sandbox of that revision requests a Launch from the Cloud and starts one. Other services do not use this
// package to invoke functions: they call the operation Invoke through aws.Client.
package lambdaapi
