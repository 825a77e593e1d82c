package image

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// buildLog turns the output of mmdebstrap and apt into progress, and keeps what explains a failure.
type buildLog struct {
	o            Options
	rest         []byte
	tail, errors []string
	// total is the number of packages in apt's current run, and counts are those that have reached each stage.
	total  int
	counts [3]int
}

func (l *buildLog) Write(p []byte) (int, error) {
	l.rest = append(l.rest, p...)
	for {
		line, rest, whole := bytes.Cut(l.rest, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		l.rest = rest
		l.line(strings.TrimSpace(string(line)))
	}
}

func (l *buildLog) line(text string) {
	const kept, every = 10, 10
	l.tail = append(l.tail[max(len(l.tail)-kept, 0):], text)
	if strings.HasPrefix(text, "E: ") || strings.HasPrefix(text, "dpkg: error") {
		if short := fmt.Sprintf("%.300s", text); len(l.errors) < kept && !slices.Contains(l.errors, short) {
			l.errors = append(l.errors, short)
		}
	}
	step, isInfo := strings.CutPrefix(text, "I: ")
	if isInfo && strings.HasSuffix(step, "...") && !strings.Contains(step, "/") {
		l.o.report(Progress{Step: strings.TrimSuffix(step, "...")})
	}
	var upgraded, added int
	if _, err := fmt.Sscanf(text, "%d upgraded, %d newly installed", &upgraded, &added); err == nil {
		l.total, l.counts = upgraded+added, [3]int{}
		l.o.report(Progress{Step: fmt.Sprintf("downloading %d packages", l.total)})
	}
	stages := [][2]string{{"Get:", "downloaded"}, {"Unpacking ", "unpacked"}, {"Setting up ", "configured"}}
	for i, stage := range stages {
		if !strings.HasPrefix(text, stage[0]) || l.counts[i] >= l.total {
			continue
		}
		l.counts[i]++
		if l.counts[i]%every == 0 || l.counts[i] == l.total {
			l.o.report(Progress{Step: fmt.Sprintf("%s %d of %d packages", stage[1], l.counts[i], l.total)})
		}
	}
}

// explain replaces the error of a failed command with the lines of its output that say why.
func (l *buildLog) explain(err error) error {
	lines := l.errors
	if len(lines) == 0 {
		lines = l.tail
	}
	if len(lines) == 0 {
		return err
	}
	return fmt.Errorf("the installation failed:\n%s", withoutCredentials(strings.Join(lines, "\n")))
}
