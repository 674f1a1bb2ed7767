package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"
	"golang.org/x/term"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lazy"
)

// note says something on standard error.
func (a *app) note(format string, list ...any) {
	text := tokenText().ReplaceAllString(fmt.Sprintf(format, list...), "[a token: it belongs into a file, or into DSV_TOKEN]")
	fmt.Fprintln(a.stderr, shown(text))
}

// tokenText finds a token or a JWT that was given in the place of a file name or the like.
var tokenText = lazy.Regexp(`(admin\.)?dsv\.[0-9a-f]{16}\.[\w-]+|dsv\.p\.[\w.-]{40,}|eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+`)

// shown replaces control characters, which a terminal would obey. Some text comes from nodes, and a
// node may be hostile.
func shown(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || r == '\n' {
			return r
		}
		return ' '
	}, s)
}

// print shows v as JSON or YAML, or what table writes.
func (a *app) print(v any, table func(w io.Writer)) error {
	if a.set.Output == "json" || a.set.Output == "yaml" {
		b, err := json.MarshalIndent(v, "", "  ")
		b = controls.ReplaceAllFunc(b, func(c []byte) []byte { return fmt.Appendf(nil, `\u%04x`, c[len(c)-1]) })
		if b = append(b, '\n'); err == nil && a.set.Output == "yaml" {
			b, err = yamlOf(b)
		}
		if err != nil {
			return err
		}
		return a.data(b)
	}
	var b bytes.Buffer
	w := tabwriter.NewWriter(&b, 0, 0, columnGap, ' ', 0)
	var rows strings.Builder
	table(&rows)
	_, _ = io.WriteString(w, fit(rows.String(), a.width()))
	_ = w.Flush() // a bytes.Buffer takes everything
	return a.data(padding.ReplaceAll(b.Bytes(), nil))
}

// controls are the control characters that package json lets through. The last byte of each is its number.
var controls = regexp.MustCompile(`[\x{7f}-\x{9f}]`)

// padding is the blanks that columns leave at line ends.
var padding = regexp.MustCompile(`(?m) +$`)

// data writes to standard output and reports what it cannot write.
func (a *app) data(b []byte) error {
	a.waiting.end()
	if _, err := a.stdout.Write(b); err != nil {
		return usage("standard output: " + err.Error())
	}
	return nil
}

// yamlOf is a text of JSON in YAML, with the same names and order.
func yamlOf(b []byte) ([]byte, error) {
	var n yaml.Node
	if err := yaml.Unmarshal(b, &n); err != nil {
		return nil, err
	}
	plain(&n)
	var out bytes.Buffer
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	if err := e.Encode(&n); err != nil {
		return nil, err
	}
	return out.Bytes(), e.Close()
}

// oldYAML are strings that readers of YAML 1.1 take for something else, at least by
// their first letter, and that the library writes without quotes.
var oldYAML = regexp.MustCompile(`(?is)^(y|n|yes|no|on|off|[^a-z].*)$`)

// plain takes JSON's brackets and quotes away, where no YAML needs them.
func plain(n *yaml.Node) {
	switch {
	case n.Kind == yaml.ScalarNode && n.ShortTag() == "!!str" && oldYAML.MatchString(n.Value):
		n.Style = yaml.DoubleQuotedStyle
	case len(n.Content) > 0 || n.Kind == yaml.ScalarNode:
		n.Style = 0
	}
	for _, c := range n.Content {
		plain(c)
	}
}

// row writes one line of a table.
func row(w io.Writer, cells ...string) {
	for i, c := range cells {
		cells[i] = strings.ReplaceAll(shown(c), "\n", " ")
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
}

// count is n as text, "?" where it is unknown.
func count(n int64) string {
	if n < 0 {
		return "?"
	}
	return strconv.FormatInt(n, 10)
}

// some is "1 secret" or "2 secrets".
func some(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return strconv.Itoa(n) + " " + what
}

// when is t to the second, "-" where there is none.
func when(t dsv.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// terminal reports whether f is one.
func terminal(f any) bool {
	t, ok := f.(interface{ Fd() uintptr })
	return ok && term.IsTerminal(int(t.Fd()))
}
