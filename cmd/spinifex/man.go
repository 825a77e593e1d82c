package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func newMan(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "man DIRECTORY",
		Short: "Write the manual pages, one for each command",
		Args:  cobra.ExactArgs(1),
		Long: `Write a manual page for each command into an existing directory. "man spinifex" then shows the
overview.`,
		Example: "  spinifex man /usr/local/share/man/man1",
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Stat(args[0]); err != nil || !info.IsDir() {
				return failed(fmt.Errorf("%s is not a directory: create it first", args[0]))
			}
			pages, err := writePages(cmd.Root(), args[0])
			if err != nil {
				return failed(err)
			}
			return a.print(map[string]any{"directory": args[0], "pages": pages}, func(w io.Writer) {
				fmt.Fprintf(w, "wrote %d pages to %s\n", pages, args[0])
			})
		},
	}
}

// writePages writes the pages of a command and its subcommands, and returns their number.
func writePages(cmd *cobra.Command, dir string) (pages int, err error) {
	if err := os.WriteFile(filepath.Join(dir, pageName(cmd)+".1"), []byte(page(cmd)), 0o644); err != nil {
		return 0, err
	}
	pages = 1
	for _, c := range cmd.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		more, err := writePages(c, dir)
		if pages += more; err != nil {
			return pages, err
		}
	}
	return pages, nil
}

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// page renders a manual page with the macros of man(7).
func page(cmd *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH %q 1 \"\" %q \"Spinifex\"\n", strings.ToUpper(pageName(cmd)), "spinifex "+thisBuild().Version)
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n.SH SYNOPSIS\n.B %s\n", pageName(cmd), roff(cmd.Short), roff(cmd.UseLine()))
	about := cmd.Long
	if about == "" {
		about = cmd.Short + "."
	}
	b.WriteString(".SH DESCRIPTION\n" + roffText(about))
	if cmd.HasAvailableSubCommands() {
		b.WriteString(".SH COMMANDS\n")
		for _, c := range cmd.Commands() {
			if c.IsAvailableCommand() {
				fmt.Fprintf(&b, ".TP\n.BR %s (1)\n%s\n", pageName(c), roff(c.Short))
			}
		}
	}
	b.WriteString(".SH OPTIONS\n")
	cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) { b.WriteString(roffFlag(f)) })
	if cmd.HasExample() {
		b.WriteString(".SH EXAMPLES\n.nf\n" + roff(cmd.Example) + "\n.fi\n")
	}
	if cmd.HasParent() {
		fmt.Fprintf(&b, ".SH SEE ALSO\n.BR %s (1)\n", pageName(cmd.Parent()))
	}
	return b.String()
}

func roffFlag(f *pflag.Flag) string {
	value, usage := pflag.UnquoteUsage(f)
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	return fmt.Sprintf(".TP\n\\fB%s\\fR %s\n%s\n", roff(name), roff(value), roff(usage))
}

// roff escapes text so that it is not interpreted as formatter requests.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text)
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[i] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}

// roffText preserves paragraphs, and the line breaks of indented ones.
func roffText(text string) string {
	var b strings.Builder
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		if strings.HasPrefix(paragraph, "  ") {
			paragraph = ".nf\n" + roff(paragraph) + "\n.fi"
		} else {
			paragraph = roff(paragraph)
		}
		b.WriteString(".PP\n" + paragraph + "\n")
	}
	return b.String()
}
