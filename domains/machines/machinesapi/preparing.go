package machinesapi

import "strings"

// PreparingMessage begins Status.Message while a node builds or downloads what a machine needs. Its progress follows.
const PreparingMessage = "preparing the image"

// RetryingMessage follows the progress if an earlier attempt has failed. That attempt's error follows it.
const RetryingMessage = "; the previous attempt failed: "

// Preparing reports whether the machine waits for its image or its programs, which can take minutes on first use.
func (s Status) Preparing() bool {
	return s.State == Pending && strings.HasPrefix(s.Message, PreparingMessage)
}

// ImageFailed reports whether the last attempt to get the image or the programs has failed. Another may be running.
func (s Status) ImageFailed() bool {
	return s.State == Failed && s.Reason == ReasonImage || s.Preparing() && strings.Contains(s.Message, RetryingMessage)
}
