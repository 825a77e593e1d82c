package tasks

import (
	"fmt"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
)

const (
	// healthShell runs CMD-SHELL health checks.
	healthShell = "/bin/sh"
	// checkError begins the reason of a container whose health check cannot run. ECS quotes it in service events.
	checkError = "CannotRunHealthCheckError: "
)

func isCheckAdvice(reason string) bool { return strings.HasPrefix(reason, checkError) }

// missingCommandAdvice says what to do if the container lacks the program of a failed command, and is "" otherwise.
func (t *task) missingCommandAdvice(i int, program string) string {
	lacks := func(program string) bool { return t.driver.runtime.Lacks(t.id(i), program) }
	if !lacks(program) {
		return ""
	}
	problem := fmt.Sprintf("Container %s has no program %.255q", t.spec.Containers[i].Name, program)
	for _, shell := range []string{"/bin/sh", "/bin/bash", "sh"} {
		if !lacks(shell) {
			return problem + ". Run " + shell + " for a shell."
		}
	}
	return problem + ", and its image has no shell. Run one of the image's programs by its path, or add a shell " +
		"such as busybox to the image or in a second container of the task."
}

// missingCheckAdvice says what to do if a container lacks the program of its health check, and is "" otherwise.
func (t *task) missingCheckAdvice(i int, check *machinesapi.HealthCheck) string {
	program := healthCommand(check)[0]
	switch {
	case !t.driver.runtime.Lacks(t.id(i), program):
		return ""
	case check.Command[0] == "CMD-SHELL":
		return checkError + "CMD-SHELL needs " + healthShell + ", which the image does not have. " +
			`Use ["CMD", "/path/to/program", ...], or add a shell to the image.`
	}
	return fmt.Sprintf("%sthe image has no program %.255q. Add it to the image, or change the health check's command.",
		checkError, program)
}
