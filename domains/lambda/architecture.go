package lambda

import (
	"cmp"
	"encoding/binary"
	"runtime"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

// Functions always run on the nodes' architecture. One that declares the other architecture is accepted if its code
// is interpreted, because templates often choose arm64 only for its price.

const (
	// elfHeaderSize covers an ELF file's magic number and, in the last two bytes, its machine.
	elfHeaderSize = 20
	elfMagic      = "\x7fELF"
	elfX86        = 62
	elfARM        = 183
)

func hostArchitecture() string {
	if runtime.GOARCH == "arm64" {
		return "arm64"
	}
	return "x86_64"
}

// binaries describes the native programs and libraries in a zip file.
type binaries struct {
	// Foreign is the path of one that the nodes cannot run.
	Foreign string `json:"foreign,omitzero"`
	// Runnable is set if they can run any. Some packages bring a library for each architecture.
	Runnable bool `json:"runnable,omitzero"`
}

func (b *binaries) add(path string, header []byte) {
	if len(header) < elfHeaderSize || string(header[:len(elfMagic)]) != elfMagic {
		return
	}
	architectures := map[uint16]string{elfX86: "x86_64", elfARM: "arm64"}
	if architectures[binary.LittleEndian.Uint16(header[elfHeaderSize-2:])] == hostArchitecture() {
		b.Runnable = true
	} else {
		b.Foreign = cmp.Or(b.Foreign, path)
	}
}

// check rejects code that was built for a declared architecture which the nodes do not have.
func (b binaries) check(declared string) error {
	if declared == hostArchitecture() || b.Foreign == "" || b.Runnable {
		return nil
	}
	return invalid("The file %q cannot run: this cloud runs functions on %s. Build the package for that architecture.",
		resource.Clip(b.Foreign), hostArchitecture())
}

// checkArchitecture validates the architecture that a function with this runtime declares. Images have no runtime.
func (s *Service) checkArchitecture(declared, runtimeName string) error {
	switch {
	case declared == hostArchitecture():
		return nil
	case !strings.HasPrefix(runtimeName, "python") && !strings.HasPrefix(runtimeName, "nodejs"):
		return invalid("The architecture %s is only accepted for Python and Node.js: this cloud runs functions on %s.",
			declared, hostArchitecture())
	case !s.host.FormatEnabled(formats.Stacks):
		return invalid(formats.NotEnabled, "The architecture "+declared)
	}
	return nil
}

// setArchitecture applies the Architectures of a request, if it has any.
func (s *Service) setArchitecture(c *config, architectures []string, runtimeName string) error {
	if len(architectures) == 0 {
		return nil
	}
	c.Architecture = architectures[0]
	return s.checkArchitecture(c.Architecture, runtimeName)
}
