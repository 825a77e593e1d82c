// Package eventing has the resource types of EventBridge, Scheduler and CloudTrail.
package eventing
