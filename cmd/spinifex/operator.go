package main

import (
	"bytes"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mulgadc/spinifex/foundation/config"
	"github.com/mulgadc/spinifex/foundation/state/auditlog"
	"github.com/mulgadc/spinifex/runtime/daemon"
)

// onlyLooks reports whether a command changes nothing and hands out no secret, or is a role of a node. Every other command is
// an event of the audit log, a new one too.
func onlyLooks(command string) bool {
	return slices.Contains([]string{
		"up", "daemon", "awsgw", "dns", "vpcd", "agent",
		"machines ls", "machines nodes", "models list", "usage",
		"account list", "audit", "bucket audit", "ca", "cluster nats-accounts", "cluster status", "doctor", "env",
		"locks doctor", "locks ls", "locks show", "locks watch", "man", "network flows", "network hosts", "network trace",
		"images ls", "objects status", "quota ls", "quota requests", "version",
		"console", // the gateway audits it

		"host check", "host setup", "host undo", // they change the host, not the cloud
	}, command)
}

// auditCommands makes the commands below cmd events of the audit log, those excepted that only look.
func (a *app) auditCommands(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		a.auditCommands(c)
	}
	name := commandName(cmd)
	if cmd.HasSubCommands() || onlyLooks(name) {
		return
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		who, from := operatorOf(a.environ, "/proc")
		a.event = daemon.NewOperatorCommand(auditlog.Event{
			Action: eventName(name), Resources: namedBy(cmd, args), SourceIP: from,
			Principal: "operator/" + who, UserAgent: "spinifex/" + thisBuild().Version,
		})
		err := run(cmd, args)
		a.endEvent(err)
		return err
	}
}

// commandName is a command without the program's name, such as "account create".
func commandName(cmd *cobra.Command) string {
	_, name, _ := strings.Cut(cmd.CommandPath(), " ")
	return name
}

// eventName is the action of a command's event: "account root-key" is AccountRootKey.
func eventName(command string) string {
	var name strings.Builder
	for _, word := range strings.FieldsFunc(command, func(r rune) bool { return r == ' ' || r == '-' }) {
		name.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return name.String()
}

// namedBy are what a command line is about: its arguments and flags. Flags that are texts may be secrets, as --token is, but for
// those that are known.
func namedBy(cmd *cobra.Command, args []string) []string {
	const longest = 256
	var out []string
	for _, arg := range args {
		out = append(out, arg[:min(len(arg), longest)])
	}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.Type() != "string" || slices.Contains([]string{"to", "replace", "role", "host", "email", "reason"}, f.Name) {
			out = append(out, f.Name+"="+f.Value.String()[:min(len(f.Value.String()), longest)])
		}
	})
	return out
}

// beginEvent notes that the command of an event begins, now that it is known where.
func (a *app) beginEvent(cfg *config.Config) {
	if a.event == nil || a.cfg != nil {
		return
	}
	a.cfg = cfg
	machine := cfg.Node.Name
	if a.node != "" { // it may be another machine's
		machine = a.host.Hostname
	}
	_ = a.event.Begin(cfg, machine) // the end says when the event could be kept nowhere
}

// about adds to the command's event what it has turned out to be about.
func (a *app) about(resources ...string) {
	if a.event != nil {
		a.event.About(resources...)
	}
}

// endEvent puts the command's event into the audit log, unless it is there.
func (a *app) endEvent(failed error) {
	if a.event != nil && a.cfg != nil { // before, nothing was done
		a.noteUnaudited(a.event.End(a.conn, a.cfg, failed))
	}
}

// dropEvent forgets the command's event: there was no cloud to change.
func (a *app) dropEvent() {
	if a.event != nil && a.cfg != nil {
		a.noteUnaudited(a.event.Drop())
	}
}

func (a *app) noteUnaudited(err error) {
	if err != nil {
		a.say("this command is not in the audit log: " + err.Error())
	}
}

// operatorOf says who runs this command, and from where: the user who logged in, also when that one has become root
// since, and the address of the SSH client, else this machine's own. proc is where the processes are.
func operatorOf(environ []string, proc string) (name, from string) {
	from = "127.0.0.1"
	for pid, around := "self", environ; pid != ""; { // sudo keeps the variable from its command: a parent has it
		if client := config.Lookup(around, "SSH_CONNECTION"); client != "" {
			from, _, _ = strings.Cut(client, " ")
			break
		}
		pid = parentOf(proc, pid)
		text, _ := os.ReadFile(filepath.Join(proc, pid, "environ"))
		around = strings.Split(string(text), "\x00")
	}
	const nobody = "4294967295" // of a process that no login has begun
	id, err := os.ReadFile(filepath.Join(proc, "self", "loginuid"))
	login := string(bytes.TrimSpace(id))
	if err != nil || login == "" || login == nobody {
		login = strconv.Itoa(os.Getuid())
		if sudo := config.Lookup(environ, "SUDO_USER"); sudo != "" && login == "0" {
			return sudo, from
		}
	}
	if u, err := user.LookupId(login); err == nil {
		return u.Username, from
	}
	return fmt.Sprint("uid ", login), from
}

// parentOf returns the id of a process's parent, "" when that is not known.
func parentOf(proc, pid string) string {
	stat, _ := os.ReadFile(filepath.Join(proc, pid, "stat"))
	after := bytes.LastIndexByte(stat, ')') // the program's name may have anything in it
	if fields := strings.Fields(string(stat[after+1:])); len(fields) > 1 && fields[1] != "0" {
		return fields[1]
	}
	return ""
}
