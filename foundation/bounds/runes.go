package bounds

import (
	"context"
	"io"
	"strings"
)

// Runes returns a reader of a text that ends early when ctx ends. It interrupts a regular expression, which can take
// minutes for one long text. The result of a match is meaningless if ctx has ended.
func Runes(ctx context.Context, text string) io.RuneReader {
	return runeReader{text: strings.NewReader(text), err: ctx.Err}
}

type runeReader struct {
	text *strings.Reader
	err  func() error
}

// ReadRune implements io.RuneReader.
func (r runeReader) ReadRune() (rune, int, error) {
	if err := r.err(); err != nil {
		return 0, 0, err
	}
	return r.text.ReadRune()
}
