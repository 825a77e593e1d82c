// Package instance implements the compute operations of EC2: instances, instance types, key pairs, launch templates
// and instance profile associations.
//
// Handlers write an instance with its interfaces (package vpc) and volumes (package volume) in one transaction, and
// never change a machine. The holder of the lease ec2.instances runs the instance loop (loop.go). The loop derives a
// machine spec from the records, gives each new spec a revision and passes it to machinesapi. When the machine reports
// on that revision, the loop advances the instance's state (state.go).
package instance
