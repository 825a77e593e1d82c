package sessionapi

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

const maxCommand = 32 << 10

// Split turns a command line into arguments. It knows a shell's quotes and backslashes, and expands nothing.
func Split(command string) (args []string, err error) {
	if len(command) > maxCommand || strings.ContainsRune(command, 0) {
		return nil, fmt.Errorf("expected at most %d bytes and no NUL byte", maxCommand)
	}
	var word strings.Builder
	var quote rune
	var begun, escaped bool
	for _, r := range command + " " {
		switch {
		case escaped:
			if escaped = false; quote == '"' && !strings.ContainsRune("\"\\$`", r) {
				word.WriteByte('\\')
			}
			word.WriteRune(r)
		case r == '\\' && quote != '\'':
			escaped = true
		case r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote == 0 && unicode.IsSpace(r):
			if begun {
				args = append(args, word.String())
			}
			word.Reset()
			begun = false
			continue
		default:
			word.WriteRune(r)
		}
		begun = true
	}
	switch {
	case begun:
		return nil, errors.New("unterminated quote or trailing backslash")
	case len(args) == 0:
		return nil, errors.New("it is empty")
	}
	return args, nil
}
