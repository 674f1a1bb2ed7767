package main

import (
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/pty"
)

// TestTypedFileCommandsAsk covers the questions before a file replaces values, or is trusted.
func TestTypedFileCommandsAsk(t *testing.T) {
	long.Slow(t)
	c, _ := scriptCluster(t)
	dir := t.TempDir()
	cluster := c.Context()
	env := []string{
		"HOME=" + dir, "DSV_ADDR=" + strings.Join(cluster.Addr, ","), "DSV_CA=" + cluster.CA,
		"DSV_TOKEN_FILE=" + cluster.TokenFile, "DSV_NAMESPACE=app",
	}
	file := dir + "/input"
	const (
		encrypt = "env encrypt --all --update --in-place"
		both    = ": A, B. Type app to go on: "
		export  = "{name: prod, addr: n1.invalid}"
	)
	for _, step := range []struct {
		command, text, question, meanwhile, answer, says string
		code                                             int
	}{
		{command: encrypt, text: "A=1\nB=1", says: "stored 2 secrets"},
		{command: encrypt, text: "A=2\nB=1\nC=1", says: "updated 1 secret"},
		{command: encrypt, text: "A=3\nB=3", question: both, answer: "no\n", says: "not confirmed", code: exit.Usage},
		{
			command: encrypt, text: "A=3\nB=3", question: both, meanwhile: "secret generate A --update", answer: "app\n",
			says: "by somebody else", code: exit.Conflict,
		},
		{command: "env render --update --in-place", text: "A=enc(\"3\")\nB=enc(\"3\")", question: both, answer: "app\n", says: "updated 2 secrets"},
		{command: encrypt + " --yes", text: "A=4\nB=4", says: "updated 2 secrets"},
		{command: "context add", text: export, question: "[y/N] ", answer: "\n", says: "not accepted", code: exit.Usage},
		{command: "context add", text: export, question: "[y/N] ", answer: "y\n", says: "Once you have a token"},
		{command: "context add --yes second", text: export, says: "Once you have a token"},
	} {
		if err := os.WriteFile(file, []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		control, _, cmd := onTerminal(t, env, step.command+" "+file)
		pty.ReadUntil(t, control, step.question)
		if step.meanwhile != "" {
			if _, _, other := onTerminal(t, env, step.meanwhile); other.Wait() != nil {
				t.Fatalf("%s has failed", step.meanwhile)
			}
		}
		if _, err := control.WriteString(step.answer); err != nil {
			t.Fatal(err)
		}
		pty.ReadUntil(t, control, step.says)
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != step.code {
			t.Fatalf("%+v: %v", step, err)
		}
	}
}
