package queuelog

import "strconv"

// LogID returns the ID of the log that has an account's messages.
func LogID(account string) string { return strconv.Itoa(logOf(account)) }
