// Package cloudtrail serves the audit log (foundation/state/auditlog) as AWS CloudTrail does: through LookupEvents,
// through trails that deliver to S3 and CloudWatch Logs, and as events for the default bus.
//
// A trail delivers first and then stores its cursor, so a crash repeats events but skips none.
package cloudtrail
