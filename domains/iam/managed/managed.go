package managed

import (
	"compress/flate"
	_ "embed"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"
)

// arnPrefix is followed by a policy's path and name.
const arnPrefix = "arn:aws:iam::aws:policy"

//go:embed index.txt
var indexText string

//go:embed documents.bin
var documents string

// Edition selects the statements of the policies. Every edition has the same ARNs.
type Edition int

const (
	// Published are AWS's statements.
	Published Edition = iota
	// Legacy are the approximations of earlier releases.
	Legacy
)

// Policy is an AWS managed policy. It is immutable.
type Policy struct {
	ARN, Path, Name string

	version    Version
	compressed string
}

// Version describes the default version of a policy.
type Version struct {
	Number int
	// PolicyCreated is the date of the policy's first version, and Created the date of this one.
	PolicyCreated, Created time.Time
}

type index struct {
	all   []*Policy
	byARN map[string]*Policy
}

var loadIndex = sync.OnceValue(func() index {
	loaded := index{byARN: map[string]*Policy{}}
	rest := documents
	for line := range strings.Lines(indexText) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Fields(line)
		nameStart := strings.LastIndexByte(fields[0], '/') + 1
		p := &Policy{ARN: fields[0], Path: fields[0][len(arnPrefix):nameStart], Name: fields[0][nameStart:]}
		// The file is generated, and a test checks every value.
		p.version.Number, _ = strconv.Atoi(strings.TrimPrefix(fields[1], "v"))
		p.version.PolicyCreated, _ = time.Parse(time.RFC3339, fields[2])
		p.version.Created, _ = time.Parse(time.RFC3339, fields[3])
		size, _ := strconv.Atoi(fields[4])
		p.compressed, rest = rest[:size], rest[size:]
		loaded.all = append(loaded.all, p)
		loaded.byARN[p.ARN] = p
	}
	return loaded
})

// All returns the policies, sorted by their ARNs in lower case. Callers must not modify the slice.
func All() []*Policy { return loadIndex().all }

// Find returns the policy with an ARN, or nil.
func Find(arn string) *Policy { return loadIndex().byARN[arn] }

// Version returns the policy's default version.
func (p *Policy) Version(edition Edition) Version {
	if edition == Legacy {
		date := time.Date(2015, 2, 6, 18, 39, 46, 0, time.UTC)
		return Version{Number: 1, PolicyCreated: date, Created: date}
	}
	return p.version
}

// Document returns the JSON of the policy's default version.
func (p *Policy) Document(edition Edition) (string, error) {
	if edition == Legacy {
		return p.legacyDocument()
	}
	text, err := io.ReadAll(flate.NewReader(strings.NewReader(p.compressed)))
	if err != nil {
		return "", fmt.Errorf("decompress the policy %s: %w", p.ARN, err)
	}
	return string(text), nil
}

// Description returns the policy's description, or "". The published data has none, so only the policies of legacy.txt
// have one in that edition.
func (p *Policy) Description(edition Edition) string {
	if lines := p.legacyBlock(); lines != nil {
		return lines[0]
	}
	if edition == Legacy {
		return "A summary of the AWS managed policy with this name."
	}
	return ""
}
