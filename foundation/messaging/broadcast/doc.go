// Package broadcast receives messages that are published to all listeners and get no response.
//
// Such a message is not stored and may be lost, so it suits state that its sender repeats.
package broadcast
