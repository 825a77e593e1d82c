package iam

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/mulgadc/spinifex/foundation/aws/policy"
)

// maxControlDocument is the most characters of a service control policy, without white space.
const maxControlDocument = 10240

// principalPath matches the place of a syntax error about a statement's principal.
var principalPath = regexp.MustCompile(`^Statement(\[\d+\])?\.(Not)?Principal$`)

// controlDocument validates the file of a service control policy, and returns its text without white space.
func controlDocument(file []byte) (string, error) {
	text := withoutBOM(file)
	if !utf8.Valid(text) {
		return "", errors.New("invalid policy: the file must be UTF-8, or UTF-16 with a byte order mark")
	}
	if _, err := policy.Parse(string(text), policy.Identity); err != nil {
		if syntax, ok := errors.AsType[*policy.SyntaxError](err); ok && principalPath.MatchString(syntax.Path) {
			syntax.Reason = "a service control policy cannot specify a principal; " +
				"to limit a statement to some users or roles, use a condition on aws:PrincipalArn"
		}
		return "", fmt.Errorf("invalid policy: %w", err)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return "", fmt.Errorf("invalid policy: %w", err)
	}
	if size := utf8.RuneCount(compact.Bytes()); size > maxControlDocument {
		return "", fmt.Errorf("the policy has %d characters without white space; at most %d are allowed",
			size, maxControlDocument)
	}
	return compact.String(), nil
}

// withoutBOM removes a byte order mark, and converts the UTF-16 that Windows PowerShell writes.
func withoutBOM(file []byte) []byte {
	const mark = '\ufeff'
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(file) == 0 || len(file)%2 != 0 || order.Uint16(file) != mark {
			continue
		}
		var units []uint16
		for i := 2; i < len(file); i += 2 {
			units = append(units, order.Uint16(file[i:]))
		}
		return []byte(string(utf16.Decode(units)))
	}
	return bytes.TrimPrefix(file, []byte(string(mark)))
}
