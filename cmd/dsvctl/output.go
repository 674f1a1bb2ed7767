package main

import (
	"io"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/terminal"
)

// data writes to standard output and reports what it cannot write.
func (a *app) data(b []byte) error {
	a.waiting.End()
	a.meter.Clear()
	if _, err := a.stdout.Write(b); err != nil {
		return usage("standard output: " + err.Error())
	}
	return nil
}

// note says something on standard error, or shows there how far some work is.
func (a *app) note(format string, list ...any) {
	switch p, isProgress := output.ProgressOf(list); {
	case !isProgress:
		a.meter.Aside(func() { output.Note(a.stderr, format, list...) })
	case a.drawsBars():
		a.waiting.End()
		a.meter.Bar(a.stderr, p)
	default:
		a.meter.Line(a.stderr, p)
	}
}

func (a *app) drawsBars() bool { return terminal.Is(a.stderr) && a.getenv("TERM") != "dumb" }

// asksForData reports whether the output is to be JSON or YAML.
func (f *options) asksForData() bool { return f.Output == "json" || f.Output == "yaml" }

// printOr is print for a result that scripts read as plain text. Only the flag -o changes that, and no default of the
// configuration file.
func (a *app) printOr(v any, plain string) error {
	if a.flags.asksForData() {
		return a.print(v, nil)
	}
	if plain == "" {
		return nil
	}
	return a.data([]byte(plain))
}

// print shows v as JSON or YAML, or what table writes.
func (a *app) print(v any, table func(w io.Writer)) (err error) {
	var text []byte
	switch a.set.Output {
	case "json":
		text, err = output.JSON(v)
	case "yaml":
		text, err = output.YAML(v)
	default:
		text = output.Table(a.width(), table)
	}
	if err != nil {
		return err
	}
	return a.data(text)
}

// width returns the columns that a table may take, or 0 for any number.
func (a *app) width() int { return terminal.Width(a.stdout, a.getenv) }

// tellLines names lines of a file that do not stop the command, and may not do what was meant.
func (a *app) tellLines(level string, lines []dsv.Fault) { output.NoteFunc(a.note).Lines(level, lines) }

// withStderr returns a copy of the app whose notes go to w.
func (a *app) withStderr(w io.Writer) *app {
	other := *a
	other.stderr = w
	return &other
}
