package dotenv

import (
	"bytes"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/joho/godotenv"

	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
)

// nasty are 1,000 values, the same in each run: what people put into files, and
// what breaks quoting, in any mixture.
func nasty() []string {
	pieces := []string{"'", `"`, "`", `\`, "$", "${HOME}", "$HOME", "$(id)", "#", " # ", " ", "\t", "\n", "\r\n", "\r", "=", "a", "Pa55", "é", "’", "\u2028", `\n`, `\r`,
		`\t`, "%", "!", "~", "{a,b}", "*", "&", ";", "|", "<<", "DSV_END", "export A=1", "encrypted:", "://u:p@h/", "-----BEGIN KEY-----\nAA==\n", "$$", "$1", "\ufeff", "null", "''"}
	r := rand.New(rand.NewPCG(1, 2))
	out := concat(everywhere, anywhere)
	for len(out) < 1000 {
		var b strings.Builder
		for range 1 + r.IntN(5) {
			b.WriteString(pieces[r.IntN(len(pieces))])
		}
		out = append(out, b.String())
	}
	return out
}

// TestRealReaders gives what is rendered to the programs it is for: not one value may
// arrive as another. `make test-readers` brings the packages that a machine lacks.
func TestRealReaders(t *testing.T) {
	long.Slow(t)
	readers := os.Getenv("DSV_READERS") // with node_modules
	shapes := contexts[:1]
	if readers != "" {
		shapes = contexts
		t.Setenv("PATH", filepath.Join(readers, "bin")+":"+os.Getenv("PATH"))
		t.Setenv("NODE_PATH", filepath.Join(readers, "node_modules"))
	}
	ours := regexp.MustCompile(`^V\d`) // not VAULT_ADDR, which dsvnode dev exports
	const file = "require('fs').readFileSync(process.argv[1],'utf8')"
	for _, c := range []struct {
		dialect string
		program []string // prints the variables as JSON; the file's name follows
		least   int      // of the values it holds
	}{
		{"node", []string{"node", "-e", "console.log(JSON.stringify(require('util').parseEnv(" + file + ")))"}, 600},
		{"dotenv", []string{"node", "-e", "console.log(JSON.stringify(require('dotenv').parse(" + file + ")))"}, 600},
		{"next", []string{"node", "-e", "const f=[{path:'.env',contents:" + file + ",env:{}}]; require('@next/env').processEnv(f,'.',console,true); console.log(JSON.stringify(f[0].env))"}, 600},
		{"dotenvx", []string{"node", "-e", "console.log(JSON.stringify(require('@dotenvx/dotenvx').parse(" + file + ",{processEnv:{}})))"}, 500},
		{"python", []string{"python3", "-c", "import dotenv,json,sys; print(json.dumps(dotenv.dotenv_values(sys.argv[1])))"}, 800},
		{"fish", []string{"fish", "--no-config", "-c", "source $argv[1]; python3 -c 'import json,os; print(json.dumps(dict(os.environ)))'"}, 1000},
		{"sh", []string{"bash", "-c", "set -a; . $0; python3 -c 'import json,os; print(json.dumps(dict(os.environ)))'"}, 1000},
	} {
		read := func(t *testing.T, text []byte) map[string]string {
			path := filepath.Join(t.TempDir(), "env")
			writeFile(t, path, text)
			cmd := exec.Command(c.program[0], append(c.program[1:], path)...)
			var stderr bytes.Buffer
			cmd.Stderr = &stderr
			raw, err := cmd.Output()
			if err != nil {
				if readers != "" {
					t.Fatalf("%v: %s", err, stderr.String())
				}
				if c.dialect == "node" || c.dialect == "sh" { // These need no package.
					need.Missing(t, "a reader that runs: %v: %s", err, &stderr)
				}
				t.Skip("make test-readers installs this reader")
			}
			got := make(map[string]string)
			if err := json.Unmarshal(raw, &got); err != nil {
				t.Fatal(err)
			}
			maps.DeleteFunc(got, func(name, _ string) bool { return !ours.MatchString(name) }) // the environment there was
			return got
		}
		t.Run(c.dialect, func(t *testing.T) { matrix(t, c.dialect, shapes, c.least, read) })
	}
	t.Run("compose", func(t *testing.T) { matrix(t, "compose", shapes, 1000, readCompose) })
	t.Run("godotenv", func(t *testing.T) { // it has no dialect: it gets the lines of which smart says nothing
		r := unreported(t, "")
		got, err := godotenv.UnmarshalBytes(r.text)
		if err != nil {
			t.Fatal(err)
		}
		compare(t, "godotenv", r.want, got)
	})
}

// matrix gives a reader the nasty values in its dialect, and in smart.
func matrix(t *testing.T, dialect string, shapes []struct{ line, want string }, least int, read func(*testing.T, []byte) map[string]string) {
	r := renderAll(t, dialect, nasty(), shapes)
	t.Logf("%d lines are written, %d refused", len(r.want), len(r.refused))
	if len(r.want) < least {
		t.Errorf("only %d values are written", len(r.want))
	}
	compare(t, dialect, r.want, read(t, r.text))
	if dialect != "fish" { // it reads no .env file
		r = unreported(t, dialect)
		compare(t, "of smart, "+dialect, r.want, read(t, r.text))
	}
}

// unreported are the nasty values in smart, without the lines for which Incompatible names reader; "" is any.
func unreported(t *testing.T, reader string) rendering {
	r := renderAll(t, "smart", nasty(), contexts[:1])
	for _, u := range Incompatible(r.text) {
		if regexp.MustCompile(`\b` + reader + `\b`).MatchString(u.Detail) {
			delete(r.want, u.Name)
		}
	}
	var text []byte
	statements, _ := smartGrammar.scan(r.text)
	for _, st := range statements {
		if _, ok := r.want[st.name]; ok {
			text = append(text, st.all.of(r.text)...)
		}
	}
	t.Logf("smart: %d lines have no note", len(r.want))
	if len(r.want) < 300 {
		t.Error("that is too few")
	}
	return rendering{text: text, want: r.want}
}
