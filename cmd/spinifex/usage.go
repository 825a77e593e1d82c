package main

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// nearDistance is the largest edit distance between a typed word and a suggestion.
const nearDistance = 2

// nearest returns the names that the user may have meant.
func nearest(typed string, names []string) []string {
	words := &cobra.Command{SuggestionsMinimumDistance: min(nearDistance, len(typed)/2)}
	for _, name := range names {
		words.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	return words.SuggestionsFor(typed)
}

// checkUsage makes cmd and its subcommands explain invalid input, with a suggested command or flag, or the usage line.
func checkUsage(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		checkUsage(c)
	}
	if cmd.HasSubCommands() {
		cmd.Args = noCommand
		if !cmd.Runnable() { // cobra would print its help without checking the arguments
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
		}
		return
	}
	if !strings.Contains(cmd.Use, "FILE") && !strings.Contains(cmd.Use, "DIRECTORY") {
		cmd.ValidArgsFunction = cobra.NoFileCompletions
	}
	check := cmd.Args
	if check == nil {
		check = cobra.ArbitraryArgs // cobra's own meaning of none
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return fmt.Errorf("%w; usage: %s", err, cmd.UseLine())
		}
		return nil
	}
}

// noCommand rejects arguments to a command group, and suggests subcommands that resemble the first one.
func noCommand(cmd *cobra.Command, args []string) error {
	runsProgram := strings.Contains(cmd.Use, "-- COMMAND")
	if len(args) == 0 || runsProgram && cmd.ArgsLenAtDash() == 0 {
		return nil
	}
	err := fmt.Errorf("unknown command %q for %q", args[0], cmd.CommandPath())
	if runsProgram {
		return fmt.Errorf("%w; usage: %s", err, cmd.UseLine())
	}
	if like := commandsLike(cmd, args[0]); len(like) > 0 {
		return fmt.Errorf("%w, did you mean %s?", err, strings.Join(like, " or "))
	}
	return fmt.Errorf("%w: see %s --help", err, cmd.CommandPath())
}

// commandsLike returns the commands below cmd whose name or alias resembles word.
func commandsLike(cmd *cobra.Command, word string) (lines []string) {
	for _, c := range cmd.Commands() {
		if names := append([]string{c.Name()}, c.Aliases...); !c.Hidden && len(nearest(word, names)) > 0 {
			lines = append(lines, c.CommandPath())
		}
	}
	if len(lines) > 0 {
		return lines
	}
	for _, c := range cmd.Commands() {
		lines = append(lines, commandsLike(c, word)...)
	}
	return lines
}

// unknownFlag suggests the flag that the user may have meant.
func unknownFlag(cmd *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return err
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if near := nearest(unknown.GetSpecifiedName(), names); len(near) > 0 {
		return fmt.Errorf("%w, did you mean --%s?", err, strings.Join(near, " or --"))
	}
	return fmt.Errorf("%w: see %s --help", err, cmd.CommandPath())
}

var accountID = regexp.MustCompile(`^[0-9]{12}$`)

// withAccount requires n arguments, of which the first is an account ID.
func withAccount(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := cobra.ExactArgs(n)(cmd, args); err != nil {
			return err
		}
		if !accountID.MatchString(args[0]) {
			return fmt.Errorf("account %q: expected 12 digits, as in spinifex account list", args[0])
		}
		return nil
	}
}

// span is a duration flag that also accepts days.
type span time.Duration

func (s *span) String() string {
	if *s == 0 {
		return "0"
	}
	return time.Duration(*s).String()
}
func (s *span) Type() string { return "duration" }

func (s *span) Set(text string) error {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.ParseUint(days, 10, 16); err == nil {
			*s = span(time.Duration(n) * 24 * time.Hour)
			return nil
		}
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return errors.New("expected a duration such as 30m, 12h or 7d")
	}
	*s = span(d)
	return nil
}
