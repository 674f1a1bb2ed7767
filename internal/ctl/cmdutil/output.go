package cmdutil

import (
	"io"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// Write writes to standard output, after it has cleared the progress bar and ended the wait notice.
func (a *App) Write(b []byte) error {
	a.Waiting.Stop()
	a.meter.Clear()
	if _, err := a.Stdout.Write(b); err != nil {
		return Usage("standard output: " + err.Error())
	}
	return nil
}

// Note prints a message on standard error. If the arguments carry a progress count, it shows that instead.
func (a *App) Note(format string, list ...any) {
	switch p, isProgress := output.ProgressOf(list); {
	case !isProgress:
		a.meter.WithBarHidden(func() { output.Note(a.Stderr, format, list...) })
	case a.DrawsBars():
		a.Waiting.Stop()
		a.meter.Bar(a.Stderr, p)
	default:
		a.meter.Line(a.Stderr, p)
	}
}

// DrawsBars reports whether standard error is a terminal that can show a progress bar.
func (a *App) DrawsBars() bool { return terminal.Is(a.Stderr) && a.Getenv("TERM") != "dumb" }

// WantsData reports whether the output is to be JSON or YAML.
func (f *Options) WantsData() bool { return f.Output == "json" || f.Output == "yaml" }

// PrintOr is like Print, for a result that scripts read as plain text. Only the flag -o turns that into JSON or YAML: a
// default in the configuration file does not.
func (a *App) PrintOr(v any, plain string) error {
	if a.Flags.WantsData() {
		return a.Print(v, nil)
	}
	if plain == "" {
		return nil
	}
	return a.Write([]byte(plain))
}

// Print prints v if the output is JSON or YAML. Otherwise it prints what table writes.
func (a *App) Print(v any, table func(w io.Writer)) (err error) {
	var text []byte
	switch a.Settings.Output {
	case "json":
		text, err = output.JSON(v)
	case "yaml":
		text, err = output.YAML(v)
	default:
		text = output.Table(a.Width(), table)
	}
	if err != nil {
		return err
	}
	return a.Write(text)
}

// Width returns the columns that a table may take, or 0 for any number.
func (a *App) Width() int { return terminal.Width(a.Stdout, a.Getenv) }

// NoteLines warns of lines of a file that may not do what was meant, but do not stop the command.
func (a *App) NoteLines(level string, lines []dsv.Fault) { output.NoteFunc(a.Note).Lines(level, lines) }

// WithStderr returns a copy of the app whose notes go to w.
func (a *App) WithStderr(w io.Writer) *App {
	other := *a
	other.Stderr = w
	return &other
}

// PrintsTables reports whether results are printed as tables, and not as JSON or YAML.
func (a *App) PrintsTables() bool { return !a.Settings.WantsData() }
