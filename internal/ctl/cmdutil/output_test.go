package cmdutil

import (
	"bytes"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/ctl/output"
)

// What a hostile node says neither commands the terminal nor looks like the line of another
// node.
func TestNodesDoNotCommandTheTerminal(t *testing.T) {
	var out bytes.Buffer
	a := &App{Stderr: &out}
	output.Row(&out, "n1", "gone\x1b[2K\r\nn2\tgood\u202e")
	a.Note("%s", "dsvctl: \x1b]0;title\x07x\ny")
	if want := "n1\tgone [2K  n2 good \ndsvctl:  ]0;title x\ny\n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}

func TestJSONHasNoControlCharacters(t *testing.T) {
	for _, form := range []string{"json", "yaml"} {
		var out strings.Builder
		a := &App{Stdout: &out}
		a.Settings.Output = form
		const text = "a\u009b2J\x7f\u0085é"
		var back string
		if err := a.Print(text, nil); err != nil || output.Sanitize(out.String()) != out.String() {
			t.Errorf("%s: %q, %v", form, &out, err)
		} else if err := yaml.Unmarshal([]byte(out.String()), &back); back != text {
			t.Errorf("%s is read back as %q, %v", form, back, err)
		}
	}
}
