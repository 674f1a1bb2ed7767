package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
)

var update = flag.Bool("update", false, "write docs/reference/dsvctl.md")

// TestReference checks that the reference page says what the commands' help says.
func TestReference(t *testing.T) {
	const file = "../../docs/reference/dsvctl.md"
	want := reference(newRoot(&cmdutil.App{}))
	if *update {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%s is stale: run go test ./cmd/dsvctl -run TestReference -update (%v)", file, err)
	}
}

var exitCodeMeanings = []struct {
	code    int
	meaning string
}{
	{exit.OK, "Success."},
	{exit.Usage, "Wrong usage, bad input, or a local error."},
	{exit.Server, "A server or network error. A write may have taken effect; the message says so."},
	{exit.NotFound, "Not found, or destroyed."},
	{exit.Denied, "The token is refused, or lacks the right."},
	{exit.Conflict, "A conflict: the secret exists, or has another version."},
	{exit.Degraded, "The cluster is degraded, or the command succeeded only in part."},
	{exit.Unavailable, "The cluster is unavailable."},
	{exit.KeyAtRisk, "No keeper is spare (`dsvctl status`)."},
	{exit.NotRun, "The program cannot be run (`dsvctl run`)."},
	{exit.NoSuchProgram, "The program does not exist (`dsvctl run`)."},
	{exit.Interrupted, "Interrupted."},
}

const commonHabits = "`NS:KEY` names a secret, and `NS:` a namespace. Common spellings such as `secrets`, `set`, `ls` and `rm` work too.\n" +
	"A command that you type asks before it does what cannot be undone, unless you give `--yes` or `-y`.\n\n" +
	"`-o json` prints a result as JSON. Commands that report their steps, such as `init`, then write them to standard error as they go,\n" +
	"and end with an object that has `done` and the lines in `steps`.\n\n"

func reference(root *cobra.Command) string {
	var page strings.Builder
	page.WriteString("# dsvctl\n\nThis page is generated from the help texts in `cmd/dsvctl`. " +
		"`dsvctl COMMAND --help` prints the same, and `dsvctl completion --help` explains shell completion.\n\n")
	page.WriteString(commonHabits)
	commands := descendants(root)
	page.WriteString("| Command | Purpose |\n|---|---|\n")
	for _, c := range commands {
		anchor := strings.ReplaceAll(c.CommandPath(), " ", "-")
		fmt.Fprintf(&page, "| [%s](#%s) | %s |\n", strings.TrimPrefix(c.CommandPath(), "dsvctl "), anchor, tableCell(c.Short))
	}
	page.WriteString("\n## Global flags\n")
	writeFlags(&page, root.PersistentFlags())
	page.WriteString("\n## Exit codes\n\n| Code | Meaning |\n|---|---|\n")
	for _, exit := range exitCodeMeanings {
		fmt.Fprintf(&page, "| %d | %s |\n", exit.code, exit.meaning)
	}
	for _, c := range commands {
		writeCommand(&page, c)
	}
	return page.String()
}

// descendants returns all commands below a command, each before its own subcommands.
func descendants(parent *cobra.Command) (all []*cobra.Command) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			all = append(append(all, c), descendants(c)...)
		}
	}
	return all
}

func writeCommand(page *strings.Builder, c *cobra.Command) {
	fmt.Fprintf(page, "\n## %s\n\n%s.\n", c.CommandPath(), c.Short)
	if onlyGroups := c.HasSubCommands() && c.Long == ""; onlyGroups {
		return
	}
	text := "Usage: " + c.Parent().CommandPath() + " " + c.Use
	if long := strings.TrimSpace(strings.TrimPrefix(c.Long, c.Short+".")); long != "" {
		text += "\n\n" + long
	}
	if c.Example != "" {
		text += "\n\nExamples:\n" + c.Example
	}
	fmt.Fprintf(page, "\n```text\n%s\n```\n", text)
	writeFlags(page, c.LocalFlags())
}

func writeFlags(page *strings.Builder, flags *pflag.FlagSet) {
	if !flags.HasAvailableFlags() {
		return
	}
	page.WriteString("\n| Flag | Meaning |\n|---|---|\n")
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		kind, meaning := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + kind)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		switch f.DefValue {
		case "", "false", "0", "0s", "0d", "[]":
		default:
			meaning += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(page, "| `%s` | %s |\n", name, tableCell(meaning))
	})
}

var tableCell = strings.NewReplacer("|", `\|`, "*", `\*`, "$", `\$`, "<", "&lt;").Replace
