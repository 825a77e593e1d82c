package sandbox

import "os"

// File returns the open namespace, for a child process to inherit. It is valid until Close.
func (n *Namespace) File() *os.File { return n.file }
