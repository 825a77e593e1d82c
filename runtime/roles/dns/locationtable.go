package dnsserver

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	textencoding "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

func locationColumns() []string {
	return []string{"network", "continent", "country", "subdivision", "latitude", "longitude", "region"}
}

// readLocationTable calls add with the lower-case header and each data row. It accepts what spreadsheets save: UTF-8 or
// UTF-16, any line ends, commas, semicolons, tabs or bars as separators, titles above the header, empty rows, trailing
// separators and extra columns.
func readLocationTable(text string, add func(header, row []string) error) error {
	text, _, err := transform.String(textencoding.BOMOverride(transform.Nop), text)
	if err != nil {
		return err
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	above, separator, err := findLocationHeader(text)
	if err != nil || separator == 0 {
		return err
	}
	table := newTableReader(strings.SplitN(text, "\n", above+1)[above], separator)
	var header []string
	for {
		row, err := table.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if bad, ok := errors.AsType[*csv.ParseError](err); ok {
			return fmt.Errorf("line %d: %w", above+bad.StartLine, bad.Err)
		}
		row = trimCells(row)
		switch {
		case len(row) == 0 || strings.HasPrefix(row[0], "#"):
		case header == nil:
			header, err = checkLocationHeader(row)
		default:
			err = add(header, row)
		}
		if err != nil {
			line, _ := table.FieldPos(0)
			return fmt.Errorf("line %d: %w", above+line, err)
		}
	}
}

func newTableReader(text string, separator rune) *csv.Reader {
	table := csv.NewReader(strings.NewReader(text))
	table.Comma = separator
	table.Comment = '#'
	table.FieldsPerRecord = -1
	table.TrimLeadingSpace = separator != '\t' // it would swallow empty cells
	return table
}

// trimCells removes the space around each cell, and the empty cells at the end of the row.
func trimCells(row []string) []string {
	for i, cell := range row {
		row[i] = strings.TrimFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
	}
	for len(row) > 0 && row[len(row)-1] == "" {
		row = row[:len(row)-1]
	}
	return row
}

// findLocationHeader returns the number of lines above the first one with a cell "network", and the separator that
// yields this cell. The separator is 0 for a text with only comments and empty rows.
func findLocationHeader(text string) (above int, separator rune, err error) {
	const want = "expected a header with the column network, and some of %s"
	optional := strings.Join(locationColumns()[1:], ",")
	hasText := false
	for i, line := range strings.Split(text, "\n") {
		for _, separator := range ",;\t|" {
			row, _ := newTableReader(line, separator).Read() // a title need not be valid CSV
			for _, cell := range trimCells(row) {
				if strings.EqualFold(cell, "network") {
					return i, separator, nil
				}
				if _, err := netip.ParsePrefix(cell); err == nil {
					return 0, 0, fmt.Errorf("line %d: column names are missing: "+want, i+1, optional)
				}
			}
		}
		line = strings.Trim(line, " ,;\t|")
		hasText = hasText || line != "" && line[0] != '#'
	}
	if hasText {
		return 0, 0, fmt.Errorf("column names are missing: "+want, optional)
	}
	return 0, 0, nil
}

// checkLocationHeader lowers the names. Unknown columns are ignored, except one that resembles a missing known column:
// ignoring "contry" or "lat" would silently route clients to the wrong place.
func checkLocationHeader(header []string) ([]string, error) {
	for i := range header {
		header[i] = strings.ToLower(header[i])
	}
	for i, name := range header {
		if slices.Contains(locationColumns(), name) {
			if slices.Index(header, name) != i {
				return nil, fmt.Errorf("column %q appears twice", name)
			}
			continue
		}
		for _, known := range locationColumns() {
			if resembles(name, known) && !slices.Contains(header, known) {
				return nil, fmt.Errorf("column %q: name it %q to use it, or something else to ignore it", name, known)
			}
		}
	}
	return header, nil
}

// resembles reports whether a name abbreviates or extends another, or differs from it by one typing error.
func resembles(name, known string) bool {
	if len(name) >= 3 && strings.HasPrefix(known, name) || strings.HasPrefix(name, known) {
		return true
	}
	for name != "" && known != "" && name[0] == known[0] {
		name, known = name[1:], known[1:]
	}
	for name != "" && known != "" && name[len(name)-1] == known[len(known)-1] {
		name, known = name[:len(name)-1], known[:len(known)-1]
	}
	swapped := len(name) == 2 && len(known) == 2 && name[0] == known[1] && name[1] == known[0]
	return swapped || len(name) <= 1 && len(known) <= 1
}
