// Command vulnaudit runs the govulncheck of tools/go.mod on the modules of tools/audit.toml. Run it in the root of the
// repository, with the URL or the directory of a Go vulnerability database:
//
//	go run ./internal/vulnaudit DATABASE
//
// It is stricter than govulncheck: it fails if an affected package is imported, even if the affected function is never
// called, and if the database is empty.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/pelletier/go-toml/v2"
)

const (
	policyFile = "tools/audit.toml"
	// timeout ends the wait for a database server that does not respond.
	timeout = 30 * time.Minute
)

// target is a module of this repository, as policyFile describes it.
type target struct {
	Dir, Packages string
	Exceptions    []exception `toml:"exception"`
}

func main() {
	if len(os.Args) != 2 || os.Args[1] == "" {
		fmt.Fprintln(os.Stderr, "usage: vulnaudit DATABASE")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "vulnaudit:", err)
		os.Exit(1)
	}
	fmt.Println("The audit passed.")
}

func run(ctx context.Context, location string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	targets, err := readPolicy()
	if err != nil {
		return err
	}
	database, err := databaseURL(location)
	if err != nil {
		return err
	}
	if _, err := output(ctx, nil, "go", "-C", "tools", "build", "-o", "../"+scanner, scannerPackage); err != nil {
		return err
	}
	var problems []error
	for _, t := range targets {
		r, err := scan(ctx, database, t)
		if err != nil {
			return fmt.Errorf("scan %s with the database %s: %w", t.Dir, location, err)
		}
		fmt.Printf("%s: scanned with %s; the last advisory for its modules is %s\n", t.Dir, r.goVersion, r.lastAdvisory)
		problems = append(problems, t.judge(os.Stdout, r.findings))
		for _, e := range t.Exceptions {
			problems = append(problems, e.verify(ctx, t.Dir))
		}
	}
	return errors.Join(problems...)
}

func readPolicy() ([]target, error) {
	content, err := os.ReadFile(policyFile)
	if err != nil {
		return nil, err
	}
	var policy struct{ Module []target }
	if err := toml.NewDecoder(bytes.NewReader(content)).DisallowUnknownFields().Decode(&policy); err != nil {
		return nil, fmt.Errorf("%s: %w", policyFile, err)
	}
	return policy.Module, nil
}

func output(ctx context.Context, env []string, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("run %s: %w", name, errors.Join(err, ctx.Err()))
	}
	return out, nil
}
