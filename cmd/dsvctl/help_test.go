package main

import (
	"regexp"
	"testing"
)

func TestEveryCommandHasASectionInTheHelp(t *testing.T) {
	root := newRoot(&app{})
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		if !root.ContainsGroup(cmd.GroupID) {
			t.Errorf("%s is in no section: add it with addSection", cmd.Name())
		}
	}
}

func TestTheHelpBeginsWithEverydayCommands(t *testing.T) {
	help, code := command(t, func(string) string { return "" }, "--help")
	inOrder := regexp.MustCompile(`(?s)\nSecrets:\n.*\n  secret .*\n  login .*\n  token .*\n  init .*\n  restore .*\n  help `)
	if code != exitOK || !inOrder.MatchString(help) {
		t.Errorf("exit code %d:\n%s", code, help)
	}
}
