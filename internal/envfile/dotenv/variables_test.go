package dotenv

import (
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

// What run passes, and what a reader gets that fills in no variables.
func TestVariablesInValues(t *testing.T) {
	const secret = "p$A\"`x`${A}'\\"
	for _, c := range []struct{ text, want string }{
		{"V=db${N}.example", "db1.example"}, // behind a letter: no reference could stand there
		{`V="line\n${N}"`, "line\n1"},
		{"V=${A}x-$N", "a bx-1"},
		{"V=x${S}y-$S", "x" + secret + "y-" + secret},
		{"V='x${S}'", "x${S}"},
		{"V=$2b$10$N9qo8uLOickgx2ZMRZoMye", "$2b$10$N9qo8uLOickgx2ZMRZoMye"},
		{"V=x$N", "x$N"}, {"V=x_$N", "x_1"}, // so are passwords made, and names
		{"V=postgres://app:pw@${A}/db", "postgres://app:pw@a b/db"}, // has a password, and a variable
		{"PASSWORD=${PASSWORD:-changeme}", "changeme"},
		{`V="${NO:-say \"hi\"}"`, `say "hi"`},
		{"V=/a\nV=$V:/b\nV=$V:/c", "/a:/b:/c"},
		{"W=${NO}\nV=x${W}", "x${W}"},
		{"W=1\nW=2\nV=x${W}", "x2"},
		{"V=${N:-x}${E:-x}", "1x"},
		{"V=${N:+s}", "${N:+s}"}, // of what a shell knows, others take only :-
		{"V=${NO=d}", "${NO=d}"},
		{"V=${N:?no}", "${N:?no}"},
		{"V=${NO:-$N}", "${NO:-$N}"}, // a shell puts 1 there, others $N
		{"V=\"${NO:-$(id)}\"", "${NO:-$(id)}"},
		{"V=${NO:-\"x\"}", `${NO:-"x"}`},
		{"V=${N:-$NO}", "1"},
		{"W=${E:=d}\nV=x${E}", "x${E}"},
		{"my-var=1\nV=${my-var}", "${my-var}"},
		{"INHERITED=1\nexport INHERITED\nV=x${INHERITED}", "x1"},
		{"INHERITED\nV=x${INHERITED}", "xout"},
		{"W=$N\r\nV=${W}2\r", "12"},
	} {
		f := parse(t, []byte("N=1\nE=\nA=a b\nS=secret(S)\n"+c.text+"\n"))
		full := f.WithVariables(lookup(secrets("S", secret)), func(name string) (string, bool) { return "out", name == "INHERITED" })
		full.faults = nil
		got, faults := full.Variables()
		if last := got[len(got)-1]; len(faults) > 0 || string(last.Value.Reveal()) != c.want {
			t.Errorf("%q: %q %v", c.text, last.Value.Reveal(), faults)
		}
		if strings.Contains(c.want, "\n") || strings.Contains(c.text, "INHERITED") {
			continue // docker has no value of many lines, and render no environment
		}
		text, faults := quoted(f, lookup(secrets("S", secret)), Dialect{d: docker})
		if !strings.HasSuffix(strings.TrimRight(string(text), "\r\n"), "="+c.want) {
			t.Errorf("%q: %q %v", c.text, text, faults)
		}
	}
}

// A value that doubles from line to line does not take all memory.
func TestVariablesAreBounded(t *testing.T) {
	text := "A0=0123456789\n"
	for i := range 60 {
		from := "A" + strings.Repeat("x", i)
		if i == 0 {
			from = "A0"
		}
		text += "A" + strings.Repeat("x", i+1) + "=${" + from + "}${" + from + "}\n"
	}
	full := parse(t, []byte(text)).WithVariables(lookup(nil), func(string) (string, bool) { return "", false })
	got, _ := full.Variables()
	sum := 0
	for _, v := range got {
		sum += len(v.Value.Reveal())
	}
	if sum > maxFilled+len(text) {
		t.Errorf("%d bytes", sum)
	}
	if reported := full.Ambiguous(Dialect{d: docker}); len(reported) < 30 {
		t.Errorf("told are only %v", reported)
	}
}

// python-dotenv fills ${NAME} in, takes $NAME for text, and gives "" for ${E:-x}.
func TestVariablesForPython(t *testing.T) {
	f := parse(t, []byte("N=1\nE=\nV=a-$N\nW=a-${N}\nX=$HOME/x\nY=${E:-x}\n"))
	python := Dialect{d: python}
	if text, faults := Render(f, lookup(nil), python); string(text) != "N=1\nE=\nV=a-1\nW=a-${N}\nX=$HOME/x\nY=x\n" {
		t.Errorf("%s %v", text, faults)
	}
	full := f.WithVariables(lookup(nil), func(string) (string, bool) { return "", false })
	if names := namesOf(full.Ambiguous(python)); !slices.Equal(names, []string{"X"}) {
		t.Errorf("told are %v", names)
	}
}

// A $ behind a back-slash, as the pages about Next.js write a password hash, is a $ to every reader.
func TestDollarsBehindBackSlashes(t *testing.T) {
	f := parse(t, []byte("B=1\nP=pa\\$B\nH=\\$2b\\$10\\$x\n"))
	for d, want := range map[*dialect]string{
		next: "B=1\nP=pa\\$B\nH=\\$2b\\$10\\$x\n", sh: "B=1\nP=pa\\$B\nH=\\$2b\\$10\\$x\n", compose: "B=1\nP='pa$B'\nH='$2b$10$x'\n", docker: "B=1\nP=pa$B\nH=$2b$10$x\n",
	} {
		if text, faults := Render(f, lookup(nil), Dialect{d: d}); string(text) != want {
			t.Errorf("%s: %s %v", d.name, text, faults)
		}
	}
}

// Readers that fill variables in get a password hash in quotes: bare, bash makes "b0" of $2b$10.
func TestHashesKeepTheirDollars(t *testing.T) {
	f := parse(t, []byte("A=$2b$10$N9qo\nB=\"$apr1$x$y\" # c\nC=x$A\n"))
	for _, d := range []*dialect{sh, compose, dotenvx} {
		if text, faults := Render(f, lookup(nil), Dialect{d: d}); string(text) != "A='$2b$10$N9qo'\nB='$apr1$x$y' # c\nC=x$A\n" {
			t.Errorf("%s: %s %v", d.name, text, faults)
		}
	}
	if reported := Incompatible([]byte("A=$2b$10$N9qo\nB='$2b$10$N9qo'\n")); len(reported) != 2 || reported[0].Detail != "next, dotenvx, compose, sh" || reported[1].Detail != "next" {
		t.Errorf("told is %v", reported)
	}
}

func namesOf(faults []dsv.Fault) (out []string) {
	for _, f := range faults {
		out = append(out, f.Name)
	}
	return out
}

// What the writer of a file may have meant in another way than the reader gets it.
func TestLinesToReport(t *testing.T) {
	f := parse(t, []byte("N=1\nPASSWORD=pa$N\nQ='pa$N'\nH=$2b$10$N\nW=x${N}\nC=$(date)\nS='x${N}'\nT=${N}-$NO\nD=\"C:\\temp\"\nF=a#b\nO=${N:+x}\nE=\"${N}\\t\"\nG=x y;z\nX=secret(S)&& export X\n"))
	full := f.WithVariables(lookup(secrets("S", "x")), func(string) (string, bool) { return "", false })
	for d, want := range map[*dialect]string{
		dialects[12]: "PASSWORD C S T D F O E X", // json, and run
		docker:       "PASSWORD C S T D O E X", next: "PASSWORD C S T D F O E X", sh: "PASSWORD C T D E X", python: "PASSWORD C S T O E X", node: "PASSWORD C T D F O E X",
	} {
		reported := full.Ambiguous(Dialect{d: d})
		if got := strings.Join(namesOf(reported), " "); got != want {
			t.Errorf("%s: %s", d.name, got)
		}
		if second := strings.Contains(reported[0].Detail, "gets the second"); second != (d == sh) {
			t.Errorf("%s: %s", d.name, reported[0].Detail)
		}
	}
}

// Next.js fills variables in whatever the quotes, and in what it has filled in: a password
// pa$word became pa.
func TestNextKeepsSecrets(t *testing.T) {
	f := parse(t, []byte("P=secret(S)\nU=\"x:${P}@h\"\nH='$2b$10$N9qo'\nN=${NO}\n"))
	text, faults := quoted(f, lookup(secrets("S", `pa$word\$x`)), Dialect{d: next})
	if string(text) != `P='pa\$word\\$x'`+"\n"+`U='x:pa\$word\\$x@h'`+"\n"+`H='\$2b\$10\$N9qo'`+"\n"+`N='\${NO}'`+"\n" || len(faults) > 0 {
		t.Errorf("%s %v", text, faults)
	}
}

// No program gets a default as text: its reader expands it, or the file is refused.
func TestDefaultsThatAreNotFilledIn(t *testing.T) {
	for value, want := range map[string]string{
		`${A:-${B}}`: "nested", `"x${A-${C:-${B}}}y"`: "nested", `${A:-$B}/x`: "nested", `${A_${B}}`: "nested", `${A:-{"a":1}}`: "nested",
		`${A:-$B}`: "plain text as the default", `${B:?x}`: "disagree about ${NAME:?text}",
		`'${A:-${B}}'`: "", `"\${A:-\${B}}"`: "", `${A:-a}${B}`: "", `pa${s$w0rd`: "",
	} {
		f := parse(t, []byte("B=1\nV="+value+"\n"))
		_, faults := Render(f, lookup(nil), Dialect{d: docker})
		if (want == "") != (len(faults) == 0) || want != "" && !strings.Contains(faults[0].Detail, want) {
			t.Errorf("%s has the faults %v, want %q", value, faults, want)
		}
	}
	const text = "B=1\nV=\"${A:-${B}}\"\n"
	for d, want := range map[*dialect]string{compose: text, sh: text, python: "", node: ""} {
		if got, faults := Render(parse(t, []byte(text)), lookup(nil), Dialect{d: d}); string(got) != want {
			t.Errorf("%s gets %q, %v", d.name, got, faults)
		}
	}
}
