// Package operator implements the commands that administer a cloud: status and diagnosis, locks, cluster membership,
// backup and restore, garbage collection, and the management of images, machines and models.
//
// # Requests and responses
//
// Many commands send a request over NATS to the cloud's processes. Both sides of each exchange are in this package,
// so that they agree on subjects and messages. Package daemon runs the handlers and supplies the state of its
// process; this package does not depend on it. Processes of other releases respond too, so a message may gain fields,
// but existing fields keep their meaning.
//
// # Failures
//
// A process that does not respond in time is omitted or reported as missing. An interrupted command can be run again.
package operator
