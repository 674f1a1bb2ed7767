package main

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/syntax"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// withoutJSON has the commands that no script runs with -o json, and why.
var withoutJSON = map[string]string{
	"run": "runs a program", "ui": "runs a server", "render": "renders", "env render": "renders",
	"audit export": "always writes JSON lines", "keys rotate": "restarts a node, so it needs real processes",
}

// undoable has the commands that look as if they could do what cannot be undone, and why they need not stop a script.
// For every other such command, a script must show that it stops without --yes.
var undoable = map[string]string{
	"secret undelete": "a delete undoes it", "secret copy": "it adds versions", "env encrypt": "it adds versions", "env edit": "it adds versions",
	"env render": "it adds versions", "secret rollback": "it adds versions",
	"role update": "another update undoes it", "rotate init": "it only prints statements", "restore": "it overwrites no data",
	"context add": "context delete undoes it", "context delete": "context add undoes it", "setup": "--forget undoes it",
	"role create": "a delete undoes it", "issuer create": "a delete undoes it", "binding create": "a delete undoes it",
	"issuer update": "another update undoes it", "token create": "token revoke undoes it",
	"certs renew": "handing out ca.crt ends the lock-out about which it asks", "certs push": "as for certs renew",
	"token revoke": "it must not fail in a leak", "binding delete": "it must not fail in a leak",
}

// looksIrreversible reports whether a command asks, or its name or a flag says that it takes something away.
func looksIrreversible(cmd *cobra.Command) bool {
	words := []string{"delete", "remove", "destroy", "purge", "prune", "revoke", "replace", "reset", "erase", "wipe", "apply", "move"}
	return slices.Contains(words, cmd.Name()) || slices.ContainsFunc([]string{"yes", "prune", "purge", "destroy", "reset"}, func(flag string) bool {
		return cmd.Flag(flag) != nil
	})
}

// otherFlagNames are spellings of ideas that have a flag already.
var otherFlagNames = []string{"names", "include", "exclude", "dialect", "force", "no-confirm", "dry", "preview", "recurse", "as-of"}

// TestConventions holds every command to "Commands of dsvctl" in CONTRIBUTING.md.
func TestConventions(t *testing.T) {
	root := newRoot(&cmdutil.App{})
	triedWithJSON := commandsOfScripts(t, root, accepted(`^json | -o json`))
	triedWithColon := commandsOfScripts(t, root, accepted(`\w:( |$)`))
	stoppedWithoutYes := commandsOfScripts(t, root, func(_, checks string) bool { return strings.Contains(checks, "give --yes") })
	takesNamespace := regexp.MustCompile(`\b(NS:?|PREFIX…|PATH)([ )]|\]( |$)|$)`)
	for _, cmd := range descendants(root) {
		name := strings.TrimPrefix(cmd.CommandPath(), "dsvctl ")
		t.Run(name, func(t *testing.T) {
			checkHelp(t, name)
			checkSpellings(t, cmd)
			if cmdutil.IsGroup(cmd) {
				return
			}
			checkExamples(t, cmd)
			checkCompletions(t, cmd)
			if !triedWithJSON[cmd] && cmd.Annotations[cmdutil.StepsAnnotation] == "" && withoutJSON[name] == "" {
				t.Error("no script runs it with -o json: add a line to testdata/cluster/conventions.txtar")
			}
			if takesNamespace.MatchString(cmd.Use) && name != "secret import" && !triedWithColon[cmd] {
				t.Error("no script gives it NS: with the colon: add a line to testdata/cluster/conventions.txtar")
			}
			if looksIrreversible(cmd) && !stoppedWithoutYes[cmd] && undoable[name] == "" {
				t.Error("no script shows that it stops without --yes: use cmdutil.Question, and follow a refused line with stderr 'give --yes'")
			}
			if y := cmd.Flags().ShorthandLookup("y"); cmd.Flag("yes") != nil && (y == nil || y.Name != "yes") {
				t.Error("--yes lacks -y")
			}
		})
	}
}

// scriptStep matches a line of a script, and the lines after it that check its output.
var scriptStep = regexp.MustCompile(`(.*)\n((?:std(?:out|err) .*\n)*)`)

// accepted selects the lines of a script that match a pattern, and whose command is not refused.
func accepted(pattern string) func(line, checks string) bool {
	wanted := regexp.MustCompile(pattern)
	return func(line, _ string) bool {
		isRefused := strings.HasPrefix(line, "! exec dsvctl") || strings.HasPrefix(line, "code 1")
		return !isRefused && wanted.MatchString(line)
	}
}

// commandsOfScripts returns the commands that the scripts run on the lines that isWanted selects.
func commandsOfScripts(t *testing.T, root *cobra.Command, isWanted func(line, checks string) bool) map[*cobra.Command]bool {
	top, _ := filepath.Glob("testdata/*.txtar") // The patterns are well-formed.
	nested, _ := filepath.Glob("testdata/*/*.txtar")
	found := map[*cobra.Command]bool{}
	for _, file := range append(top, nested...) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range scriptStep.FindAllStringSubmatch(string(text), -1) {
			if _, words, runs := strings.Cut(step[1], "dsvctl "); runs && isWanted(step[1], step[2]) {
				cmd, _, _ := root.Find(strings.Fields(words))
				found[cmd] = true
			}
		}
	}
	return found
}

func checkHelp(t *testing.T, name string) {
	help := helpText(t, name+" --help")
	if strings.Contains(help, "Aliases:") {
		t.Error("its help shows aliases")
	}
	checkWidth(t, help, helpWidth)
}

func checkWidth(t *testing.T, help string, width int) {
	for line := range strings.SplitSeq(help, "\n") {
		if utf8.RuneCountInString(line) > width {
			t.Errorf("a line of the help has over %d columns: %s", width, line)
		}
	}
}

func checkSpellings(t *testing.T, cmd *cobra.Command) {
	for name, aliases := range commandAliases {
		isOnlyAlias := slices.Contains(aliases, cmd.Name()) && commandAliases[cmd.Name()] == nil
		if isOnlyAlias && cmd.CommandPath() != "dsvctl people set" { // That stores no value.
			t.Errorf("name it %s", name)
		}
	}
	for _, alias := range cmd.Aliases {
		if found, _, _ := cmd.Parent().Find([]string{alias}); found != cmd {
			t.Errorf("its alias %s leads to %s", alias, found.CommandPath())
		}
	}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && slices.Contains(otherFlagNames, f.Name) {
			t.Errorf("--%s has another name in other commands: take that, and see flagAliases", f.Name)
		}
		if f.Name == "recursive" && f.Shorthand != "r" {
			t.Error("--recursive lacks -r")
		}
	})
}

// checkExamples parses each dsvctl of the examples as the shell and the command would. It runs none.
func checkExamples(t *testing.T, cmd *cobra.Command) {
	script, err := syntax.NewParser().Parse(strings.NewReader(cmd.Example), "")
	if err != nil {
		t.Fatal(err)
	}
	showsItself := false
	syntax.Walk(script, func(n syntax.Node) bool {
		call, ok := n.(*syntax.CallExpr)
		if !ok || len(call.Args) == 0 || call.Args[0].Lit() != "dsvctl" {
			return true
		}
		words := lists.Map(call.Args[1:], func(w *syntax.Word) string {
			return strings.Trim(cmd.Example[w.Pos().Offset():w.End().Offset()], `'"`)
		})
		shown, rest, _ := newRoot(&cmdutil.App{}).Find(words)
		showsItself = showsItself || shown.CommandPath() == cmd.CommandPath()
		// The values stay unread, since the time of an example may have passed or lie ahead.
		shown.Flags().AddFlagSet(shown.InheritedFlags())
		err := shown.Flags().ParseAll(rest, func(f *pflag.Flag, _ string) error {
			f.Changed = true
			return nil
		})
		if err := cmp.Or(err, shown.ValidateArgs(shown.Flags().Args()), shown.ValidateFlagGroups()); err != nil {
			t.Errorf("the example %v is refused: %v", words, err)
		}
		return true
	})
	if !showsItself {
		t.Error("it has no example")
	}
}

func checkCompletions(t *testing.T, cmd *cobra.Command) {
	for _, name := range []string{"role", "binding", "issuer", "caller", "context", "namespace"} {
		if _, completes := cmd.GetFlagCompletionFunc(name); cmd.Flag(name) != nil && !completes {
			t.Errorf("Tab does not complete --%s", name)
		}
	}
	hasNames := slices.Contains([]string{"role", "binding", "issuer", "token", "context"}, cmd.Parent().Name())
	takesOld := strings.Contains(cmd.Use, "NAME") && cmd.Name() != "create" && cmd.Name() != "add"
	if hasNames && takesOld && cmd.ValidArgsFunction == nil {
		t.Error("Tab does not complete its argument")
	}
}
