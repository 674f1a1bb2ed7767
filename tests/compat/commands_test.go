package compat

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/tests/compat/release"
)

func TestCommands(t *testing.T) {
	compareWithLatest(t, func(old *release.Release) []string {
		commands := commandSet{}
		commands.walk(t, old.Bin(t), "dsvctl")
		commands.walk(t, old.Bin(t), "dsvnode")
		if len(commands["dsvctl secret get"]) == 0 || len(commands["dsvnode serve"]) == 0 {
			t.Fatalf("the help of %s was not understood: %v", old.Name, commands)
		}
		return commandBreaks(t, commands)
	})
}

func TestCommandComparisonCanFail(t *testing.T) {
	release.Require(t)
	t.Parallel()
	breaks := commandBreaks(t, commandSet{
		"dsvctl secret shred": nil,
		"dsvnode dev": {
			{name: "--gone"},
			{name: "--dir"},
			{name: "--memory", shorthand: "-m"},
			{name: "--port", takesValue: true, defaultValue: "1"},
		},
	})
	expectBreak(t, breaks, "dsvctl secret shred: removed")
	expectBreak(t, breaks, "dsvnode dev --gone: removed")
	expectBreak(t, breaks, "dsvnode dev --dir: changed")
	expectBreak(t, breaks, "dsvnode dev --memory: changed")
	expectBreak(t, breaks, "dsvnode dev --port: changed")
}

// commandSet has the flags of each command, by its full name such as "dsvctl secret put".
type commandSet map[string][]flag

type flag struct {
	name, shorthand string
	takesValue      bool
	defaultValue    string // empty if the help shows none
}

var (
	subcommandLine = regexp.MustCompile(`(?m)^  ([a-z][a-z0-9-]*) `)
	flagLine       = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)( \S+)?  .*?(?: \(default (.+)\))?$`)
	// clusterAudience matches a default that is the shared audience in every cluster that an earlier release has made.
	clusterAudience = regexp.MustCompile(`\(default: the cluster's( audience)?\)$`)
)

// walk adds a command and all its subcommands, as the help of the programs in bin shows them.
func (s commandSet) walk(t *testing.T, bin, command string) {
	t.Helper()
	text, ok := help(bin, command)
	if !ok {
		t.Fatalf("%s --help:\n%s", command, text)
	}
	if command == "dsvctl" && strings.Contains(text, "dsvctl help --all") {
		all := exec.Command(filepath.Join(bin, command), "help", "--all")
		all.Env = helpEnv
		out, err := all.Output()
		if err != nil {
			t.Fatal(err)
		}
		text = string(out)
	}
	s[command] = parseFlags(text)
	for _, name := range parseSubcommands(text) {
		s.walk(t, bin, command+" "+name)
	}
}

// parseSubcommands returns the commands that a help lists, under one title or in several groups.
func parseSubcommands(helpText string) (names []string) {
	_, usage, _ := strings.Cut(helpText, "\nUsage:\n")
	for _, section := range strings.Split(usage, "\n\n")[1:] {
		title, lines, _ := strings.Cut(section, ":\n")
		if strings.HasPrefix(title, " ") || slices.Contains(otherSections, title) {
			continue
		}
		for _, match := range subcommandLine.FindAllStringSubmatch(lines, -1) {
			names = append(names, match[1])
		}
	}
	return slices.Compact(names)
}

// otherSections are the titles in a help under which no commands are listed.
var otherSections = []string{"Aliases", "Examples", "Flags", "Global Flags", "Additional help topics"}

// helpEnv fixes the defaults that come from the environment, and keeps each flag on one line.
var helpEnv = []string{"HOME=/home/user", "COLUMNS=1000"}

// help returns the help of a command, and whether the command exists and accepts the arguments. The command itself
// does not run.
func help(bin, command string, args ...string) (string, bool) {
	words := strings.Fields(command)
	cmd := exec.Command(filepath.Join(bin, words[0]), slices.Concat(words[1:], args, []string{"--help"})...)
	cmd.Env = helpEnv
	out, err := cmd.CombinedOutput()
	// For an unknown subcommand, the programs show the help of its parent. An alias shows another name, of as many words.
	usage := regexp.MustCompile(fmt.Sprintf(`\nUsage:\n  %s( [a-z][a-z0-9-]*){%d}[ \n]`, words[0], len(words)-1))
	return string(out), err == nil && usage.Match(out)
}

// parseFlags returns the flags in a help, except the deprecated ones.
func parseFlags(helpText string) []flag {
	_, section, _ := strings.Cut(helpText, "\nFlags:\n")
	var flags []flag
	for _, match := range flagLine.FindAllStringSubmatch(section, -1) {
		if strings.Contains(match[0], "  deprecated: ") {
			continue
		}
		if clusterAudience.MatchString(match[0]) {
			match[4] = dsv.SharedAudience
		}
		flags = append(flags, flag{name: match[2], shorthand: match[1], takesValue: match[3] != "", defaultValue: match[4]})
	}
	return flags
}

// commandBreaks returns the commands and flags of old that the tree's programs lack or have changed.
func commandBreaks(t *testing.T, old commandSet) []string {
	t.Helper()
	bin := release.Tree.Bin(t)
	var breaks []string
	for command, oldFlags := range old {
		text, ok := help(bin, command)
		if !ok {
			breaks = append(breaks, command+": removed")
			continue
		}
		flags := parseFlags(text)
		for _, before := range oldFlags {
			i := slices.IndexFunc(flags, func(f flag) bool { return f.name == before.name })
			switch {
			case i < 0 && !acceptsHiddenFlag(bin, command, before):
				breaks = append(breaks, command+" "+before.name+": removed")
			case i >= 0 && !flags[i].replaces(before):
				breaks = append(breaks, fmt.Sprintf("%s %s: changed from %+v to %+v", command, before.name, before, flags[i]))
			}
		}
	}
	slices.Sort(breaks)
	return breaks
}

// replaces reports whether each use of the old flag means the same with f.
func (f flag) replaces(old flag) bool {
	keepsShorthand := old.shorthand == "" || old.shorthand == f.shorthand
	keepsDefault := old.defaultValue == "" || meaningOf(old.defaultValue) == meaningOf(f.defaultValue)
	return f.takesValue == old.takesValue && keepsShorthand && keepsDefault
}

// meaningOf gives all spellings of a default the same text. The help may leave out an empty list and a duration of zero.
func meaningOf(defaultValue string) string {
	length, err := parse.Duration(defaultValue)
	switch {
	case defaultValue == "[]", err == nil && length == 0:
		return ""
	case err == nil:
		return length.String()
	}
	return defaultValue
}

// acceptsHiddenFlag reports whether a command has a flag that its help does not show.
func acceptsHiddenFlag(bin, command string, f flag) bool {
	// The flag's value, if it took none before but does now, must not swallow the --help that follows.
	args := []string{f.name, "--help"}
	if f.takesValue {
		args = []string{f.name + "=0"} // 0 is a valid text, number and duration.
	}
	_, ok := help(bin, command, args...)
	return ok
}
