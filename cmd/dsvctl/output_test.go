package main

import (
	"bytes"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/cli/output"
)

// What a hostile node says neither commands the terminal nor looks like the line of another
// node.
func TestNodesDoNotCommandTheTerminal(t *testing.T) {
	var out bytes.Buffer
	a := &app{Stderr: &out}
	output.Row(&out, "n1", "gone\x1b[2K\r\nn2\tgood\u202e")
	a.Note("%s", "dsvctl: \x1b]0;title\x07x\ny")
	if want := "n1\tgone [2K  n2 good \ndsvctl:  ]0;title x\ny\n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}

// What a hostile node puts into its status neither commands the terminal nor adds a line.
func TestAStatusDoesNotCommandTheTerminal(t *testing.T) {
	var out bytes.Buffer
	const evil = "x\x1b[2K\nn2"
	lines := func(text string) int {
		out.Reset()
		statusTable(&out, comparedStatus{Status: dsv.Status{State: text, Cluster: text, Why: []string{text}, Alarms: []string{text + "!"}, Warnings: []string{text},
			Log: dsv.LogStatus{Brokers: []string{text}}, Partitions: []dsv.PartitionStatus{{Diverged: text}}}})
		return bytes.Count(out.Bytes(), []byte("\n"))
	}
	if want := lines("x"); lines(evil) != want || bytes.ContainsRune(out.Bytes(), 0x1b) {
		t.Errorf("status shows %q, want %d lines", out.String(), want)
	}
}

func TestJSONHasNoControlCharacters(t *testing.T) {
	for _, form := range []string{"json", "yaml"} {
		var out strings.Builder
		a := &app{Stdout: &out}
		a.Settings.Output = form
		const text = "a\u009b2J\x7f\u0085é"
		var back string
		if err := a.Print(text, nil); err != nil || output.Shown(out.String()) != out.String() {
			t.Errorf("%s: %q, %v", form, &out, err)
		} else if err := yaml.Unmarshal([]byte(out.String()), &back); back != text {
			t.Errorf("%s is read back as %q, %v", form, back, err)
		}
	}
}
