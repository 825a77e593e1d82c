package runtimes

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/foundation/config"
)

const npmTimeout = time.Minute

// findMirrors returns the URL of each source of pins.
func findMirrors(ctx context.Context, settings config.Lambda, pins []pin) (map[string]string, error) {
	mirrors := map[string]string{
		fromConda: settings.CondaMirror, fromPyPI: settings.PyPIMirror, fromNPM: settings.NPMMirror,
	}
	needsNPM := slices.ContainsFunc(pins, func(p pin) bool { return p.source == fromNPM })
	if !needsNPM || settings.NPMMirror != "" {
		return mirrors, nil
	}
	registry, err := hostNPMRegistry(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the host's npm registry: %w; install npm, or set lambda.npm_mirror", err)
	}
	mirrors[fromNPM] = registry
	return mirrors, nil
}

// hostNPMRegistry returns the registry that the host's npm uses.
func hostNPMRegistry(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, npmTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "npm", "config", "get", "registry", "--no-update-notifier")
	cmd.Dir = "/" // no project's .npmrc applies here
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		return "", err
	}
	registry := strings.TrimSpace(string(out))
	parsed, err := url.Parse(registry)
	if err != nil || (parsed.Scheme != "http" && parsed.Scheme != "https") {
		return "", errors.New("npm printed no HTTP or HTTPS URL") // the output may have credentials
	}
	return registry, nil
}
