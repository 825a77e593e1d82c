// Command optable writes the generated parts of the manual: the served and rejected operations of each service, from
// the code and AWS's API models, and the table of quotas. Each part goes between two comments in its page.
//
//	go run ./tests/conformance/optable -docs docs
package main

//go:generate go run . -docs ../../../docs
