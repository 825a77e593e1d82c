// Package early makes a large program a cheap shim: importing it runs the shim before most other packages are
// initialized, which in spinifex takes a third as long as runc needs to start a container, and memory in every shim.
//
// Go initializes a package as soon as its imports are, in the order of import paths. So this works only while
// packages container, holder and shim import nothing that comes after golang.org/x/sys/unix, which rules out
// path/filepath, os/exec and crypto/rand. A test here checks the imports, and one in cmd/spinifex checks the cost.
//
// The program's main must still call shim.Main or MainWith.
package early

import (
	"github.com/mulgadc/spinifex/providers/container/holder"
	"github.com/mulgadc/spinifex/providers/container/shim"
)

func init() {
	holder.Main()
	if !shim.ForTask() { // containerd's client needs net/http
		shim.Main()
	}
}
