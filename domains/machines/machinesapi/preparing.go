package machinesapi

import "strings"

// PreparingMessage begins Status.Message while a node builds or downloads what a machine needs. Its progress follows.
const PreparingMessage = "preparing the image"

// Preparing reports whether the machine waits for its image or its programs, which can take minutes on first use.
func (s Status) Preparing() bool {
	return s.State == Pending && strings.HasPrefix(s.Message, PreparingMessage)
}
