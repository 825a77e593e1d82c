// Package ecs measures ECS: the start of tasks beside plain runc and, where dockerd is installed, Docker. It also
// measures CloudWatch Logs, and an idle daemon. It needs root.
//
//	go test -run '^$' -bench . -benchtime 1x ./bench/ecs
package ecs
