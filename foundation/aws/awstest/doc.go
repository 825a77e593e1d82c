// Package awstest provides an aws.Invoker for the tests of services, which may not import the gateway's.
package awstest
