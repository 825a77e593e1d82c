// Package doccmd extracts the shell commands from a page of the manual, so that tests run them as they are printed.
package doccmd

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// Command is a fenced block of shell commands, or a command in a sentence or table.
type Command struct {
	// Section is the last heading before the command.
	Section string
	Text    string
}

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	// A code span is a command if it has a program and an argument. "name = value" is a setting.
	commandLine = regexp.MustCompile(`^[a-z.][a-z0-9/._-]* [^=]`)
)

// Read returns the commands of a page.
func Read(page string) ([]Command, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	commands, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", page, err)
	}
	return commands, nil
}

// parse rejects the forms of code that it does not extract, so that no command escapes the tests.
func parse(page string) ([]Command, error) {
	var commands []Command
	var section, fence, block string
	for line := range strings.Lines(page) {
		trimmed := strings.TrimSpace(line)
		switch {
		case fence != "" && trimmed == "```":
			if fence != "```text" {
				commands = append(commands, Command{section, strings.TrimSpace(block)})
			}
			fence, block = "", ""
		case fence != "":
			block += line
		case trimmed == "```", trimmed == "```sh", trimmed == "```text":
			fence = trimmed
		case strings.HasPrefix(trimmed, "```"), strings.HasPrefix(trimmed, "~~~"), strings.HasPrefix(line, "    "):
			return nil, fmt.Errorf("%q: want a fenced block of sh, which tests run, or of text", trimmed)
		case strings.HasPrefix(line, "#"):
			section = strings.TrimLeft(trimmed, "# ")
		default:
			for _, span := range codeSpan.FindAllStringSubmatch(line, -1) {
				if commandLine.MatchString(span[1]) {
					commands = append(commands, Command{section, span[1]})
				}
			}
		}
	}
	if fence != "" {
		return nil, fmt.Errorf("a block in section %q is not closed", section)
	}
	return commands, nil
}
