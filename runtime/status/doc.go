// Package status inspects a cloud's nodes and streams, and implements spinifex doctor: it adds the findings about
// formats, keys, blobs, locks and the services' resources. ServeHealthChecks is the daemon's side of the last.
//
// A process that does not respond in time is reported as missing. Processes of other releases respond too, so a message
// may gain fields, but existing fields keep their meaning.
package status
