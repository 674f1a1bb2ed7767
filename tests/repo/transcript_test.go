package repo

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// typedCommand is a command of a console block with the output that the page shows, or a whole sh block.
type typedCommand struct {
	text    string
	shown   string
	console bool
}

var (
	shellBlock   = regexp.MustCompile("(?s)(<!-- not typed[^\n]*-->\n+)?```(sh|console)\n(.*?)```")
	hereDocument = regexp.MustCompile(`<<'?(\w+)`)
	statedExit   = regexp.MustCompile(`# exits with (\d+)`)
	errorLine    = regexp.MustCompile(`(?m)^dsvctl: `)
	commandEnd   = regexp.MustCompile("\x1e(\\d+)\x1e")
)

// pageCommands returns the commands of a page in their order. It skips a block after the comment "not typed".
func pageCommands(page string) []typedCommand {
	var commands []typedCommand
	for _, m := range shellBlock.FindAllStringSubmatch(page, -1) {
		switch {
		case m[1] != "":
		case m[2] == "sh":
			commands = append(commands, typedCommand{text: m[3]})
		default:
			for _, entry := range strings.Split("\n"+m[3], "\n$ ")[1:] {
				commands = append(commands, consoleCommand(entry))
			}
		}
	}
	return commands
}

// consoleCommand splits the text between two prompts into the command and its output.
// A command continues after a backslash or a pipe, and to the end of its here-document.
func consoleCommand(entry string) typedCommand {
	lines := strings.Split(entry, "\n")
	n := 1
	for n < len(lines) && (strings.HasSuffix(lines[n-1], `\`) || strings.HasSuffix(lines[n-1], "|")) {
		n++
	}
	if m := hereDocument.FindStringSubmatch(strings.Join(lines[:n], "\n")); m != nil {
		n = max(n, slices.Index(lines, m[1])+1)
	}
	return typedCommand{text: strings.Join(lines[:n], "\n"), shown: strings.Join(lines[n:], "\n"), console: true}
}

// check returns an error unless a command's output and exit code are what the page says.
func (c typedCommand) check(output, code string) error {
	if c.console && !showsOutput(c.shown, output) {
		return fmt.Errorf("the page shows:\n%s\nbut it printed:\n%s", c.shown, output)
	}
	expected := code == "0" || errorLine.MatchString(c.shown)
	if m := statedExit.FindStringSubmatch(c.text); c.console && m != nil {
		expected = code == m[1]
	}
	if !expected {
		return fmt.Errorf("it exited with %s:\n%s", code, output)
	}
	return nil
}

// varying matches what differs between two runs: dates, times, ids, local ports and durations.
var varying = regexp.MustCompile(`\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:[\d.]*\d)?(Z|[+-]\d\d:\d\d)?)?|\b\d\d:\d\d:\d\d\b|` +
	`\b[0-9a-f]{12,}\b|127\.0\.0\.1:\d+|\b(\d+(\.\d+)?(ms|µs|[dhms]))+\b`)

// slowNotes matches what only a busy machine prints: that nodes are late to apply a change of access, and progress.
var slowNotes = regexp.MustCompile(`(?m).*these nodes have not applied it.*|^[a-z]+ \d+ of \d+$`)

// steadyLines returns the lines of a text without empty ones, the widths of columns, and the varying parts.
func steadyLines(text string) string {
	text = slowNotes.ReplaceAllString(text, "")
	var steady strings.Builder
	for line := range strings.Lines(varying.ReplaceAllString(text, "~")) {
		if words := strings.Fields(line); len(words) > 0 {
			steady.WriteString(strings.Join(words, " ") + "\n")
		}
	}
	return steady.String()
}

// showsOutput reports whether a page shows this output. Three dots stand for any part of a line,
// or for any number of lines if they have a line to themselves.
func showsOutput(shown, output string) bool {
	var pattern strings.Builder
	for line := range strings.Lines(steadyLines(shown)) {
		if line == "...\n" {
			pattern.WriteString(`(.*\n)*`)
		} else {
			pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*"))
		}
	}
	return regexp.MustCompile("^" + pattern.String() + "$").MatchString(steadyLines(output))
}

// steadyShell keeps the speed of the machine and the developer's variables from changing the output.
const steadyShell = "export DSV_QUIET=1\nunset COLUMNS VISUAL APP PORT API_KEY DATABASE_URL DB_PASSWORD\n"

// typeCommands types commands into one shell, checks each against its page, and returns all their output.
func typeCommands(t *testing.T, exports string, commands []typedCommand) string {
	t.Helper()
	var script strings.Builder
	script.WriteString(steadyShell)
	for _, c := range commands {
		onError := "set -e"
		if c.console {
			onError = "set +e"
		}
		fmt.Fprintf(&script, "%s\n%s\nprintf '\\036%%d\\036' $?\n", onError, c.text)
	}
	all := typeScript(t, exports, script.String())
	outputs := commandEnd.Split(all, -1)
	codes := commandEnd.FindAllStringSubmatch(all, -1)
	if len(commands) == 0 || len(codes) != len(commands) {
		t.Fatalf("the shell ran %d of %d commands:\n%s", len(codes), len(commands), all)
	}
	for i, c := range commands {
		if err := c.check(outputs[i], codes[i][1]); err != nil {
			t.Errorf("$ %s\n%v", c.text, err)
		}
	}
	return strings.Join(outputs, "")
}

func TestTranscriptIsTyped(t *testing.T) {
	const page = "```sh\nx=1\n```\n<!-- not typed: it fails -->\n```console\n$ false\n```\n" +
		"```console\n$ cat <<EOF\na$x\nEOF\na1\n$ printf \\\n  b |\n  cat\nb\n$ false  # exits with 1\n```\n"
	if got := typeCommands(t, "", pageCommands(page)); got != "a1\nb" {
		t.Errorf("the page printed %q", got)
	}
}

func TestTranscriptIsCompared(t *testing.T) {
	for _, c := range []struct {
		entry, output, code string
		right               bool
	}{
		{"x\n1  2027-01-03T02:00:10Z 1d592307b497637d 1h", "1 2031-11-13T12:10:11.5Z f45ef25e809f62b8 59m59s\n", "0", true},
		{"x\na ... d\n...\nz", "a b c d\ne\nf\nz", "0", true},
		{"x\ndsvctl: no", "dsvctl: no\n", "3", true},
		{"x\na", "these nodes have not applied it: [n5]\na\n", "0", true},
		{"x\na", "stored 1 of 2\na\n", "0", true},
		{"x\nversion 1", "version 2\n", "0", false},
		{"x\na ...", "a b\nc\n", "0", false},
		{"x\na\nb", "a\n", "0", false},
		{"x", "a warning\n", "0", false},
		{"x\na", "a\n", "1", false},
		{"x # exits with 2", "", "0", false},
	} {
		if err := consoleCommand(c.entry).check(c.output, c.code); (err == nil) != c.right {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
