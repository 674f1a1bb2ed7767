package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
)

func TestEveryCommandHasASectionInTheHelp(t *testing.T) {
	root := newRoot(&cmdutil.App{})
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		if !root.ContainsGroup(cmd.GroupID) {
			t.Errorf("%s is in no section: add it with addSection", cmd.Name())
		}
	}
}

func helpText(t *testing.T, line string) string {
	t.Helper()
	help, code := runInProcess(t, func(string) string { return "" }, line)
	if code != exit.OK {
		t.Fatalf("%s has the exit code %d:\n%s", line, code, help)
	}
	return help
}

func TestTheHelpFitsOneScreen(t *testing.T) {
	help := helpText(t, "--help")
	inOrder := regexp.MustCompile(`(?s)\n  run .*\n  secret .*\n  login .*\n  status .*help access .*help operations .*help --all `)
	if strings.Count(help, "\n") > 40 || !inOrder.MatchString(help) {
		t.Error(help)
	}
	checkWidth(t, help, 80)
}

func TestTheHelpLeadsToEveryCommand(t *testing.T) {
	all := helpText(t, "help --all")
	checkWidth(t, all, helpWidth)
	for _, cmd := range descendants(newRoot(&cmdutil.App{})) {
		if !strings.Contains(all, "\n "+strings.TrimPrefix(cmd.CommandPath(), "dsvctl")+" ") {
			t.Errorf("help --all lacks %s", cmd.CommandPath())
		}
	}
	for topic, want := range map[string]string{"access": "role create", "operations": "backup verify", "secret put": "--if-version"} {
		if help := helpText(t, "help "+topic); !strings.Contains(help, want) || strings.Contains(help, "whoami") {
			t.Errorf("help %s:\n%s", topic, help)
		}
	}
}

// TestUsersHelpAvoidsDesignTerms keeps the words of docs/design/terms.md out of the commands that need no operator.
// Flags and variables keep their names, so a word after a hyphen or an underscore does not count.
func TestUsersHelpAvoidsDesignTerms(t *testing.T) {
	designTerm := regexp.MustCompile(`(?i)[^-\w]((gateway|coordinator|holder|member|learner|partition|epoch|quorum|barrier|snapshot)s?` +
		`|verbs|(the|a|that)\s+(verb|pass)|share\s+sets?|void|excess|anew)\b`)
	root := newRoot(&cmdutil.App{})
	for _, section := range []string{sectionSecrets, sectionLogin, sectionAccess, sectionOther} {
		for _, top := range commandsIn(root, section) {
			for _, cmd := range append(descendants(top), top) {
				help := strings.Join([]string{"", cmd.Short, cmd.Long, cmd.LocalFlags().FlagUsages()}, "\n")
				help = strings.ReplaceAll(help, ", verbs: ", " ") // This is a key of the access file.
				if found := designTerm.FindAllString(help, -1); found != nil {
					t.Errorf("the help of %s has %q: use the terms of docs/glossary.md", cmd.CommandPath(), found)
				}
			}
		}
	}
}
