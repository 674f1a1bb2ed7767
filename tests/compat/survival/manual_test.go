package survival

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

var update = flag.Bool("update", false, "write the tables of docs/reference/survival.md anew")

// The tables are all that follows this line of the page.
const tablesBegin = "<!-- go test ./tests/compat/survival -run Manual -update writes the rest of this page. -->\n"

func TestTheManualShowsTheTable(t *testing.T) {
	path := filepath.Join(release.Root(t), "docs", "reference", "survival.md")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, _ := strings.Cut(string(text), tablesBegin)
	want := introduction + tablesBegin + tables()
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != want {
		t.Error("docs/reference/survival.md is out of date: run go test ./tests/compat/survival -run Manual -update")
	}
}

func TestTheManualAdmitsEachLoss(t *testing.T) {
	for _, l := range lines {
		for e, lost := range l.lost {
			text, err := os.ReadFile(filepath.Join(release.Root(t), "docs", lost.page))
			page := strings.Join(strings.Fields(string(text)), " ")
			if err != nil || lost.admits == "" || lost.told == "" || !strings.Contains(page, lost.admits) {
				t.Errorf("%s, after %s: docs/%s does not say %q, or nobody is told (%v)", l.name, e.name, lost.page, lost.admits, err)
			}
		}
	}
}

func tables() string {
	var b strings.Builder
	link := func(text, page string) string {
		relative, _ := filepath.Rel("reference", page)
		return fmt.Sprintf("[%s](%s)", text, relative)
	}
	b.WriteString("\n| state |")
	for _, e := range events {
		fmt.Fprintf(&b, " %s |", e.name)
	}
	fmt.Fprintf(&b, "\n|%s\n", strings.Repeat("---|", len(events)+1))
	for _, l := range lines {
		fmt.Fprintf(&b, "| %s |", l.name)
		for _, e := range events {
			verdict := "kept"
			if lost, isLost := l.lost[e]; isLost {
				verdict = link("**lost**", lost.page)
			} else if !l.appliesTo(e) {
				verdict = "not in that release"
			} else if l.only != nil && !slices.Contains(l.only, e) {
				verdict = "refused"
			}
			fmt.Fprintf(&b, " %s |", verdict)
		}
		b.WriteString("\n")
	}
	b.WriteString("\n## The events\n\n| event | what happens |\n|---|---|\n")
	for _, e := range events {
		fmt.Fprintf(&b, "| %s | %s |\n", link(e.name, e.page), e.what)
	}
	return b.String()
}
