// Package managed contains the AWS managed policies: the default version of each, as AWS publishes it.
//
// index.txt lists the policies. documents.bin has their documents in the same order, each compressed separately so that
// it can be read alone. The command in refresh writes both; NOTICE has their source and licence.
//
// legacy.txt and legacy_names.txt have the approximations that apply until formats.ManagedPolicies is enabled. Do not
// edit them: nodes of earlier releases decide by the same statements.
package managed
