package cmdutil

import (
	"cmp"
	"io"
	"strings"
	"sync"

	"github.com/spf13/cobra"
)

// StepsAnnotation marks the commands that ReportsSteps has wrapped.
const StepsAnnotation = "steps"

// ReportsSteps wraps a command whose output is a log of its steps. Under -o json or yaml, each step goes to standard
// error at once, since it may tell the user what to do. The result then lists all steps.
func ReportsSteps(a *App, cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.Annotations = map[string]string{StepsAnnotation: "yes"}
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		if !a.Flags.WantsData() {
			return run(cmd, list)
		}
		a.stepLog = &stepLog{echo: a.Stderr}
		err := run(cmd, list)
		steps := a.stepLog.lines()
		if err != nil && len(steps) == 0 {
			return err
		}
		printErr := a.Print(map[string]any{"done": err == nil, "steps": steps}, nil)
		return cmp.Or(err, printErr)
	}
	return cmd
}

// Steps returns the writer to which a command that ReportsSteps has wrapped logs its steps.
func (a *App) Steps() io.Writer {
	if a.stepLog == nil {
		return a.Stdout
	}
	return a.stepLog
}

// stepLog keeps the text that passes through it. Several machines may report at once.
type stepLog struct {
	mu   sync.Mutex
	text strings.Builder
	echo io.Writer
}

func (s *stepLog) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text.Write(b)
	return s.echo.Write(b)
}

func (s *stepLog) lines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.FieldsFunc(s.text.String(), func(r rune) bool { return r == '\n' })
}
