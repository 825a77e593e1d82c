// Package health runs the health checks of the services (domainapi.HealthCheck) and keeps their latest results for
// "spinifex doctor" and the metrics.
//
// Every daemon has a Monitor, and checks the whole cloud from its own copy of the records. Nothing is stored and no
// lease is needed, so the checks also work while no leader is elected. After a restart of the daemon, the grace period
// of each problem starts again.
package health
