package memorylimit

import (
	"os"
	"runtime/debug"
)

// referenceMiB is the memory for which Divide states its sizes.
const referenceMiB = 2048

// Budgets are the bytes for each kind of work in progress. Under a limit of 2 GiB or more they add up to three quarters
// of it. Kinds do not borrow from each other, because work that holds one often waits for another.
type Budgets struct {
	// These are the reservations of the gateway's requests, including their overdrafts.
	Bodies, Documents, SiteBodies, Inputs, ModelInputs, Handlers int64

	UnreadResponses  int64
	HTTPAPIResponses int64
	OpenAIBodies     int64
	PolledMessages   int64
	Manifests        int64
	Uploads          int64
	LogQueries       int64
}

// ProcessBudgets returns the budgets of this process.
func ProcessBudgets() Budgets { return Divide(available(os.DirFS("/"), debug.SetMemoryLimit(-1))) }

// Divide returns the budgets for an amount of memory. limited is false if the amount is only an estimate.
func Divide(bytes int64, limited bool) Budgets {
	// Rounding up recovers a limit that was converted to the collector's and back.
	totalMiB := (bytes + 1<<20 - 1) >> 20
	// A request that is larger than a scaled budget runs alone.
	scaled := func(mib int64) int64 { return (mib << 20) * totalMiB / referenceMiB }
	// The others cannot shrink, or the largest valid requests would fail.
	atLeast := func(mib, withoutLimit int64) int64 {
		if limited {
			return max(scaled(mib), mib<<20)
		}
		return max(scaled(mib), withoutLimit<<20)
	}
	return Budgets{
		Bodies:      atLeast(184, 184), // the payloads of 16 running functions, and a zip file that one of them uploads
		Documents:   scaled(18),
		SiteBodies:  atLeast(135, 512),
		Inputs:      scaled(288),
		ModelInputs: scaled(108),
		Handlers:    scaled(270),

		UnreadResponses:  atLeast(109, 128),
		HTTPAPIResponses: atLeast(48, 512),
		OpenAIBodies:     atLeast(48, 512),
		PolledMessages:   atLeast(32, 512),
		Manifests:        atLeast(40, 192),
		Uploads:          atLeast(128, 512), // one owner's share holds the AWS CLI's ten parts, or Docker's five layers
		LogQueries:       atLeast(128, 256),
	}
}

// AccountShare returns what one account may hold of a budget whose users do not take turns.
func AccountShare(budget int) int { return min(budget/2, 128<<20) }
