package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/base/lists"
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
	writeIndex(&page, root)
	page.WriteString("\n## Global flags\n")
	writeFlags(&page, flagRows(root.PersistentFlags()))
	shared := sharedFlags(commands)
	page.WriteString("\n## Shared flags\n\nThese flags mean the same in each command that refers to this table.\n")
	writeFlags(&page, shared)
	page.WriteString("\n## Exit codes\n\n| Code | Meaning |\n|---|---|\n")
	for _, exit := range exitCodeMeanings {
		fmt.Fprintf(&page, "| %d | %s |\n", exit.code, exit.meaning)
	}
	for _, c := range commands {
		writeCommand(&page, c, shared)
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

// writeIndex writes a row for each top-level command, with links to the commands below it.
func writeIndex(page *strings.Builder, root *cobra.Command) {
	link := func(c, parent *cobra.Command) string {
		name := strings.TrimPrefix(c.CommandPath(), parent.CommandPath()+" ")
		return fmt.Sprintf("[%s](#%s)", name, strings.ReplaceAll(c.CommandPath(), " ", "-"))
	}
	page.WriteString("| Command | Purpose | Subcommands |\n|---|---|---|\n")
	for _, top := range descendants(root) {
		if top.Parent() != root {
			continue
		}
		below := lists.Map(descendants(top), func(c *cobra.Command) string { return link(c, top) })
		fmt.Fprintf(page, "| %s | %s | %s |\n", link(top, root), tableCell(top.Short), strings.Join(below, ", "))
	}
}

func writeCommand(page *strings.Builder, c *cobra.Command, shared []flagRow) {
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
	var own []flagRow
	var common []string
	for _, row := range flagRows(c.LocalFlags()) {
		if slices.Contains(shared, row) {
			common = append(common, "`--"+row.name+"`")
		} else {
			own = append(own, row)
		}
	}
	writeFlags(page, own)
	if len(common) > 0 {
		fmt.Fprintf(page, "\n[Shared flags](#shared-flags): %s\n", strings.Join(common, ", "))
	}
}

// flagRow is a flag as a table shows it.
type flagRow struct{ name, usage, meaning string }

func flagRows(flags *pflag.FlagSet) (rows []flagRow) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		kind, meaning := pflag.UnquoteUsage(f)
		usage := strings.TrimSpace("--" + f.Name + " " + kind)
		if f.Shorthand != "" {
			usage = "-" + f.Shorthand + ", " + usage
		}
		switch f.DefValue {
		case "", "false", "0", "0s", "0d", "[]":
		default:
			meaning += " (default " + f.DefValue + ")"
		}
		rows = append(rows, flagRow{f.Name, usage, meaning})
	})
	return rows
}

// sharedFlags returns the flags that at least four commands describe alike, sorted by name. It takes only one
// description of a name, so that the name alone identifies the row.
func sharedFlags(commands []*cobra.Command) (shared []flagRow) {
	uses := map[flagRow]int{}
	for _, c := range commands {
		for _, row := range flagRows(c.LocalFlags()) {
			uses[row]++
			isTaken := slices.ContainsFunc(shared, func(other flagRow) bool { return other.name == row.name })
			if uses[row] == 4 && !isTaken {
				shared = append(shared, row)
			}
		}
	}
	slices.SortFunc(shared, func(a, b flagRow) int { return strings.Compare(a.name, b.name) })
	return shared
}

func writeFlags(page *strings.Builder, rows []flagRow) {
	if len(rows) > 0 {
		page.WriteString("\n| Flag | Meaning |\n|---|---|\n")
	}
	for _, row := range rows {
		fmt.Fprintf(page, "| `%s` | %s |\n", row.usage, tableCell(row.meaning))
	}
}

var tableCell = strings.NewReplacer("|", `\|`, "*", `\*`, "$", `\$`, "<", "&lt;").Replace
