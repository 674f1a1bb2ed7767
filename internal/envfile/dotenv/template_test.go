package dotenv

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
)

func TestTemplate(t *testing.T) {
	type store struct {
		Key, Value string
		Line       int
		Given      bool
	}
	for name, c := range map[string]struct {
		in     string
		values map[string]dsv.Secret
		stores []store
		out    string
	}{
		"given": {
			"A=\"x enc(N) y\" # c\n", secrets("N", "v"),
			[]store{{"N", "v", 1, true}}, "A=\"x secret(N) y\" # c\n",
		},
		"assignment supplies": {
			"URL=db:enc(PW)@h\nexport PW = \"p@ss\" # c\n", nil,
			[]store{{"PW", "p@ss", 1, false}}, "URL=db:secret(PW)@h\nexport PW = \"secret(PW)\" # c\n",
		},
		"values go before the assignment, which stays": {
			"URL=enc(PW)\nPW=old\n", secrets("PW", "new"),
			[]store{{"PW", "new", 1, true}}, "URL=secret(PW)\nPW=old\n",
		},
		"literal": {
			"A=enc(\"a \\\"b\\\" # c\") # d\nB=enc('x')\nC=enc(A)", nil,
			[]store{{"A", `a "b" # c`, 1, false}, {"B", "x", 2, false}},
			"A=secret(A) # d\nB=secret(B)\nC=secret(A)",
		},
		"a comment at once": {
			"A=enc(\"x\")#c\nB=enc(C)\nC='a\\'#c\n", nil,
			[]store{{"A", "x", 1, false}, {"C", `a\`, 2, false}}, "A=\"secret(A)\"#c\nB=secret(C)\nC=\"secret(C)\"#c\n",
		},
		"literal below its use": {
			"C=enc(A)\nA=enc('x')\n", nil,
			[]store{{"A", "x", 2, false}}, "C=secret(A)\nA=secret(A)\n",
		},
		"own name": {
			"A=enc(A)\n", secrets("A", "v"), []store{{"A", "v", 1, true}}, "A=secret(A)\n",
		},
		"twice the same": {
			"X=enc(A)enc(A)\nA='v'\nA=v\n", nil,
			[]store{{"A", "v", 1, false}}, "X=secret(A)secret(A)\nA='secret(A)'\nA=secret(A)\n",
		},
		"secrets stay": {
			"A=secret(o:B@3)\r\nB=enc(C)\r\nC=''\r\n", nil,
			[]store{{"C", "", 2, false}}, "A=secret(o:B@3)\r\nB=secret(C)\r\nC='secret(C)'\r\n",
		},
		"nothing to do": {"A=1\n", nil, nil, "A=1\n"},
	} {
		plan, faults := parse(t, []byte(c.in)).Template(c.values, false)
		if faults != nil || len(plan.Missing) > 0 {
			t.Errorf("%s: %+v %+v", name, faults, plan.Missing)
			continue
		}
		var got []store
		for _, s := range plan.Stores {
			got = append(got, store{s.Key.String(), string(s.Value.Reveal()), s.Line, s.given})
		}
		if diff := cmp.Diff(c.stores, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		if diff := cmp.Diff(c.out, string(plan.Template)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

func TestTemplateMissing(t *testing.T) {
	f := parse(t, []byte("A=enc(X)enc(Y)\nB=enc(X)\nY=1\nX\nZ=enc(W)\nW=secret(V)\n"))
	plan, faults := f.Template(nil, false)
	if faults != nil || plan.Template != nil {
		t.Fatal(faults, plan.Template)
	}
	var got []string
	for _, r := range plan.Missing {
		got = append(got, fmt.Sprint(r.Line, r))
	}
	if diff := cmp.Diff([]string{"1 enc(X)", "5 enc(W)"}, got); diff != "" {
		t.Error(diff)
	}
	if len(plan.Stores) != 1 {
		t.Errorf("%+v", plan.Stores)
	}
}

func TestTemplateFaults(t *testing.T) {
	for in, want := range map[string][]string{
		"A=1\n":                                   {"0 GIVEN"},
		"GIVEN=enc('x')":                          {"1 GIVEN"},
		"A=enc('x')\nA=enc('y')\nB=enc(GIVEN)":    {"2 A"},
		"X=enc(A)enc(GIVEN)\nA=1\nA=2":            {"3 A"},
		"X=enc(A)enc(GIVEN)\nA=${HOME}/x":         {"2 A"},
		"X=enc(A)enc(GIVEN)\nA=\"$(id)\"":         {"2 A"},
		"X=enc(A)enc(GIVEN)\nA=`id`":              {"2 A"},
		"X=enc(A)enc(GIVEN)\nA=$b\nb=1":           {"2 A"},
		"X=enc(A)enc(GIVEN)\nA=$PATH":             {"2 A"},
		"X=enc(A)enc(GIVEN)\nA='${HOME}'":         nil,
		"X=enc(A)enc(GIVEN)\nA=\"\\${HOME}\"":     {"2 A"},
		"X=enc(A)enc(GIVEN)\nA=$2y$10$N9qo8uLOic": nil,
		"X=enc(A)enc(GIVEN)\nA=pa$$w0rd`!":        {"2 A"},
		"X=enc(A)enc(B)\nA=${X}\nB=`x`":           {"0 GIVEN", "2 A", "3 B"},
	} {
		plan, faults := parse(t, []byte(in)).Template(secrets("GIVEN", "v"), false)
		var got []string
		for _, f := range faults {
			got = append(got, fmt.Sprint(f.Line, " ", f.Name))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%q: %s", in, diff)
		}
		if faults != nil && plan.Stores != nil {
			t.Errorf("%q: a plan beside faults", in)
		}
	}
}

func TestMark(t *testing.T) {
	in := "A=1\nB=\"x y\"\nC=secret(K)\nD\nE=\n.F=1\nG=$A\nH=h\n"
	m, faults := parse(t, []byte(in)).Mark(nil, false)
	if faults != nil {
		t.Fatal(faults)
	}
	if diff := cmp.Diff("A=enc(A)\nB=\"enc(B)\"\nC=secret(K)\nD\nE=\n.F=1\nG=$A\nH=enc(H)\n", string(m.Text)); diff != "" {
		t.Error(diff)
	}
	if len(m.Values) != 3 || string(m.Values["B"].Reveal()) != "x y" {
		t.Error(len(m.Values))
	}
	var left []string
	for _, l := range m.Skipped {
		left = append(left, fmt.Sprint(l.Line, l.Name))
	}
	if diff := cmp.Diff([]string{"5E", "6.F", "7G"}, left); diff != "" {
		t.Error(diff)
	}
	if !strings.Contains(m.Skipped[1].Detail, "write enc(OTHER_NAME)") {
		t.Error(m.Skipped[1].Detail)
	}
	if _, faults := parse(t, []byte("A=1\nB=2\nA=2\nB='2'\n")).Mark(nil, true); len(faults) != 1 || faults[0].Line != 3 {
		t.Errorf("two values: %+v", faults)
	}
}

// What other values are made of is stored, however harmless it looks, unless the user says otherwise.
func TestMarkGuessesNothing(t *testing.T) {
	in := "APP_URL=http://shop.example\nASSETS=\"${APP_URL}/assets\"\nNAME='My Shop'\nMAIL=\"$NAME\"\nPASSWORD_RESET=$APP_URL/reset\nUSERNAME=app\n" +
		"DB_PASSWORD=a!b\nPIN=c!d\nDB=postgres://${USERNAME}:${DB_PASSWORD}@db/app\nCREDS=me:s3cret\nBOTH=me:12345\nY=http://${BOTH}@h/\nDBPASS=e!f\nDSN=host=db password=${DBPASS}\nX=https://$CREDS@h/\nREDIS=redis://:$PIN@${RHOST}/0\nRHOST=redis:6379\nHOOK=https://chat.example/1/Zm9vYmFyYmF6cXV4\nSAY=$HOOK/text\n" +
		"X1=P@ssw0rd.1\nX2='correct horse battery'\nX3=wJalr/K7MDENG/bPxRfiCY\nZ=a=${X1},b=${X2},c=${X3}\n"
	m, faults := parse(t, []byte(in)).Mark(nil, false, "APP_URL", "RHOST")
	if faults != nil {
		t.Fatal(faults)
	}
	if got := strings.Join(slices.Sorted(maps.Keys(m.Values)), " "); got != "BOTH CREDS DBPASS DB_PASSWORD HOOK NAME PIN USERNAME X1 X2 X3" {
		t.Errorf("stored are %s", got)
	}
	if m, _ := parse(t, []byte(in)).Mark(func(n string) bool { return n == "APP_URL" }, false); len(m.Values) != 1 {
		t.Error("one that was asked for is left")
	}
}

// ordinary lines have no quotes, and a shell stumbles over them: only other programs read them.
var ordinary = []string{
	"My Shop", " My Shop", "Don't panic", "Shop <me@shop.example>", "a, b; c", "*/5 * * * *", "a~/b", "abcd efgh ijkl mnop", "-Xms512m -Dapp.name=x", "Hello (world) | more",
	"postgres://app:pw@db/app?sslmode=require&pool=5", "root:pw@tcp(db:3306)/app?charset=utf8mb4&parseTime=True", "host=db user=app password=pw",
	"jdbc:h2:mem:test;DB_CLOSE_DELAY=-1;MODE=MySQL", "Server=db;Database=app;User Id=sa;Password=pw", "Data Source=db;Initial Catalog=app",
	`CORP\svc_app`, `C:\data\new`, `C:\My Files\`, `\\host\share`, `^\d+\.example$`, `{"a":true,"b":["c d"]}`, "['a','b']", "default-src 'self' 'unsafe-inline'", `%d{HH:mm} [%t] %msg%n`, "a=b,c:d@e/f?g*h%i+j!k[l]{m}",
}

// TestAmbiguous: what two programs read as two values is stored only where somebody
// said which one is meant.
func TestAmbiguous(t *testing.T) {
	hash := "$2b$12$ZR/0./NJZNO6Ahd3VEsQIj94eEC/F/IvllT8Fmt26TQMsSz7v3goj"
	all := func(string) bool { return true }
	for line, want := range map[string]string{ // the value, if it is literal
		"~/x": "~/x", "a:~root": "a:~root", "pa$WORD_99": "pa$WORD_99", "pa$word": "pa$word", "pa$$word": "pa$$word", `"x${Y}"`: "x${Y}", "$(id)": "$(id)", "a`b`": "a`b`",
		"`correct horse`": "`correct horse`", "abc#def": "abc#def", "#fff": "#fff", "http://h/#frag": "http://h/#frag", "x$PASS" + hash: "x$PASS" + hash,
		`"ab\tcd"`: "ab\tcd", `"C:\\dir"`: `C:\dir`, `'\\host\dir'`: `\\host\dir`,
		`pa\$word`: "pa$word", `'pa\$word'`: `pa\$word`, "'x${X}'\nX=1": "x${X}",
		`"pa\$WORD"`: "pa$WORD", `"\"hi\""`: `"hi"`, "\"a\\`b\"": "a`b", `"k9\bTz"`: `k9\bTz`, `"k9\'Tz"`: `k9\'Tz`, `"k9\nTz"`: "k9\nTz", `"k9\rTz"`: "k9\rTz",
		// written for a shell
		"x; export A": "x; export A", "x1 B_PASSWORD=y": "x1 B_PASSWORD=y", " B_PASSWORD=y": "B_PASSWORD=y", "x && B=y": "x && B=y", "x;": "x;",
		"abc\\\nB=1": `abc\`, `two\ words`: `two\ words`, `a\&b`: `a\&b`, `CORP\\me`: `CORP\\me`, `a"b"c`: `a"b"c`, `-Da="b c"`: `-Da="b c"`,
	} {
		if _, faults := parse(t, []byte("A="+line)).Mark(all, false); len(faults) != 1 || !strings.Contains(faults[0].Detail, "--literal") {
			t.Errorf("%s: %+v", line, faults)
		}
		if _, faults := parse(t, []byte("X=enc(A)\nA="+line)).Template(nil, false); len(faults) != 1 {
			t.Errorf("%s, for enc(A): %+v", line, faults)
		}
		if m, faults := parse(t, []byte("A="+line)).Mark(all, true); faults != nil || string(m.Values["A"].Reveal()) != want {
			t.Errorf("%s: %q, %+v", line, m.Values["A"].Reveal(), faults)
		}
	}
	for _, line := range []string{hash, "'pa$WORD'", "US$", "'a`b`'", "'a#b'", "{bcrypt}" + hash, "pbkdf2_sha256$600000$kQ2w9Zp1$Y2Fmb3JtYWxseWhhc2hlZA==", "$argon2id$v=19$m=65536,t=3,p=4$c2FsdA$SGFzaA", "a # b",
		`"C:\dir"`, `'C:\dir'`, "'x; export A'", `"-----BEGIN KEY-----\nAAA=\n"`, `"{\"key\":\"-----BEGIN KEY-----\\nAAA=\"}"`} {
		if m, faults := parse(t, []byte("A="+line)).Mark(all, false); faults != nil || len(m.Values) != 1 {
			t.Errorf("%s: %+v", line, faults)
		}
	}
	for _, line := range ordinary {
		if m, faults := parse(t, []byte("A="+line+"\nB=1")).Mark(all, false); faults != nil || string(m.Values["A"].Reveal()) != strings.TrimSpace(line) {
			t.Errorf("%s: %+v", line, faults)
		}
	}
	for _, line := range []string{"export A=two words", "export A=b;C=d"} { // a shell takes half of it, and says nothing
		if _, faults := parse(t, []byte(line)).Mark(all, false); len(faults) != 1 {
			t.Errorf("%s: %+v", line, faults)
		}
	}
	for _, literal := range []bool{false, true} { // half of it would stay in the file
		if _, faults := parse(t, []byte("A=`correct horse # battery staple`")).Mark(nil, literal); len(faults) != 1 {
			t.Errorf("%+v", faults)
		}
	}
}

// A shell alone fills in ~, and braces behind export. No program gets another value without a word.
func TestWhatOnlyAShellFillsIn(t *testing.T) {
	text := []byte("A=~/x\nB=a:~/b\nexport C={a,b}\nD='~/x'\n")
	want := values(t, text)
	if got := Incompatible(text); len(got) != 3 || got[0].Detail != "sh" {
		t.Errorf("smart tells %+v", got)
	}
	for _, name := range []string{"sh", "json"} {
		d, _ := ParseDialect(name)
		if got := parse(t, text).Ambiguous(d); len(got) != 2 || !strings.Contains(got[0].Detail, "${HOME}") {
			t.Errorf("%s tells %+v", name, got)
		}
	}
	compare(t, "bash", want, readShell(t, "bash", render(t, parse(t, text), nil, "sh"), want))
}

// A value that looks like a broken reference does not silence the note.
func TestIncompatibleKnowsNoReferences(t *testing.T) {
	if got := Incompatible([]byte("A='secret(('\nB=\"a\\rb\"\n")); len(got) != 1 || got[0].Detail != "node, sh" {
		t.Errorf("%+v", got)
	}
}

// TestBrokenValue: a key or token that goes on behind its line without quotes is never
// stored half, with the rest left in the file or taken for a name.
func TestBrokenValue(t *testing.T) {
	long, hex := "TOKEN="+strings.Repeat("Zm9v", 16)+"\n", "K="+strings.Repeat("A0", 32)+"\n"
	for text, bad := range map[string]bool{
		long + "YmFyYmF6Zm9vYg==\n": true, long + "YmFyYmF6Zm9vYmFy": true, long + "1234abcd\n": true, "K=-----BEGIN KEY-----\nMIIEabcd\n": true, long + "Ym+/\n": true, long + "LQ==\n": true,
		long + "SY4=\n": true, "K=" + strings.Repeat("SBY2", 19) + "\nWLC6HHEN\n": true, hex + "FE01\n": true, hex + "URL=\n": false, hex + "DEBUG\n": false,
		long + "HTTP_PROXY\n": false, long + "EMPTY=\n": false, long + "apiKey=\n": false, long + "\napiKey=\n": false, long + "apiKey=x": false, "A=b\napiKey=\n": false, "K='-----BEGIN KEY-----\nMIIEabcd'\n": false,
	} {
		_, faults := Parse([]byte(text))
		if bad != (len(faults) == 1 && faults[0].Line == 2 && faults[0].Name == "" && strings.Contains(faults[0].Detail, "put all of that")) || !bad && faults != nil {
			t.Errorf("%q: %+v", text, faults)
		}
	}
}

// The end of a key is no name, whatever stands above it. What dotenvx has encrypted is no value.
func TestNoValue(t *testing.T) {
	for _, text := range []string{"A=\n4wWnAQrS8PD8skGXGWZwgQ==", "A=b\n  LQ==", "\nMZXW6==="} {
		if _, faults := Parse([]byte(text)); len(faults) != 1 || faults[0].Line != 2 || faults[0].Name != "" {
			t.Errorf("%q: %+v", text, faults)
		}
	}
	for _, literal := range []bool{false, true} {
		_, faults := parse(t, []byte("SEP='='\nPW=\"encrypted:"+strings.Repeat("BDq+", 33)+`"`)).Mark(nil, literal)
		if len(faults) != 1 || faults[0].Name != "PW" || !strings.Contains(faults[0].Detail, "dotenvx decrypt") {
			t.Errorf("%+v", faults)
		}
	}
}

// What stays and has text of its own is named, whatever it looks like.
func TestReadableParts(t *testing.T) {
	for text, want := range map[string]string{
		"APP=demo": "APP", "PORT=80": "PORT", "EMPTY=": "", "PW=secret(PW)": "", "ALONE": "a word", "hunter2": "a word", "MTIzMTM=": "a word", "JBSWY3DPEHPK3PX2A=": "a word", "http_proxy": "a word",
		"URL=http://u:hunter2@h/secret(PW)": "URL", "DB=p://u:secret(PW)@h": "DB", "X='${A}'": "X", "X=$A$HOME": "", "X=\"${A}\"": "", "X=$ecret": "X",
		"CMD=\"redis-cli -h ${A} -a hunter2\"": "CMD", "LOGIN=${A}:hunter2": "LOGIN", "X=${A}hunter2": "X", "X=${A:-hunter2}": "X", "X=${A:-}": "",
		"# OLD_PW=hunter2": "#OLD_PW", "## export db.pw = 'x'": "#db.pw", "#PW=secret(PW)": "comments", "#MZXW6===": "comments", "# hunTer=2": "comments",
		"PW=secret(PW) #rest": "comments", "PW=secret(PW) # was: hunter": "comments", "# mysql -u root -phunter shop": "comments", "##\n#": "", "#secret(PW)": "",
	} {
		if want != "" {
			want += " (line 2)"
		}
		if got := strings.Join(parse(t, []byte("A=secret(A)\n"+text+"\n")).ReadableParts(), " "); got != want {
			t.Errorf("%s: %q", text, got)
		}
	}
	if got := parse(t, []byte("#a\n#b\n#c\n\n#d\nA= # e\n\n\n#f")).ReadableParts(); !slices.Equal(got, []string{"comments (line 1-3, 5-6, 9)"}) {
		t.Errorf("%q", got)
	}
}

// TestMadeOfVariables: --all leaves what other programs fill in.
func TestMadeOfVariables(t *testing.T) {
	for line, left := range map[string]bool{
		"DIR=${DATA:-./data}": true, `DIR="$HOME/.cache"`: true, "V=$npm_package_version": true, "MAIL=admin@${DOMAIN}": true, "V=$A/x": true, "URL=p://u:hunter2@$A": true,
		"V=a$b": false, "V=$A$b": false, "V=$(cat x)": false,
	} {
		m, faults := parse(t, []byte("A=1\n"+line)).Mark(nil, false)
		if left != (len(m.Skipped) == 1) || left != (faults == nil) {
			t.Errorf("%s: %+v %+v", line, m.Skipped, faults)
		}
	}
}

// Values as people write them come back byte for byte; the others are named,
// and read the same.
func TestRoundTrip(t *testing.T) {
	for value, exact := range map[string]bool{
		"1": true, "p@ss": true, "a-b_c.d": true, "http://h:80/p?q=1": true, "base64:3mJ0==": true, "*": true, "grüße": true, "[::1]": true,
		`"p@ss"`: true, `""`: true, `''`: true, `'p@ss'`: true, `'it"s'`: true, `"it's"`: true, `" x "`: true, `'#'`: true,
		`"a\nb"`: true, `"a\nb\n"`: true, `"\\"`: true, `"C:\\new"`: true, `"say \"hi\""`: true, `"\$HOME"`: true, "\"\\`x\\`\"": true, `"a\r\nb"`: true,
		`'$HOME'`: true, "'`x`'": true, `'\n'`: true, "\"a\tb\"": true,
		"\"a\nb\"": true, "'a\nb'": true, "\"-----BEGIN\nAAA=\n-----END\n\"": true, "'a\nb\"c'": true,
		"a b": false, "a&b": false, "a#b": false, "a$b": false, `a\b`: false, `it's`: false, "(x)": false, `"C:\dir"`: false, `"a\tb"`: false,
		"'a\\'": false, "\"a\n\\\"b\\\"\"": false, `"a$b"`: false,
	} {
		for _, shape := range []string{"A=%s", "export A=%s\n", "X=1\nA = %s # comment\nB=2\n", "\r\nA=%s\r\n"} {
			in := []byte(fmt.Sprintf(shape, value))
			if bytes.Contains(in, []byte("\r\n")) {
				in = bytes.ReplaceAll(bytes.ReplaceAll(in, []byte("\r\n"), []byte("\n")), []byte("\n"), []byte("\r\n"))
			}
			if shape[0] == 'e' && (value == "*" || value == "http://h:80/p?q=1" || value == "[::1]") {
				continue // behind export a shell may expand these
			}
			m, faults := parse(t, in).Mark(func(name string) bool { return name == "A" && value != `""` && value != `''` }, true)
			if faults != nil || len(m.Skipped) > 0 && value != `""` && value != `''` {
				t.Errorf("%q: %+v %+v", in, faults, m.Skipped)
				continue
			}
			plan, faults := parse(t, m.Text).Template(m.Values, true)
			if faults != nil {
				t.Errorf("%q: %+v", in, faults)
				continue
			}
			out := render(t, parse(t, plan.Template), m.Values, "smart")
			if exact != bytes.Equal(in, out) || exact != (len(m.Requoted) == 0) {
				t.Errorf("%q: exact %v, requoted %v, became %q", in, bytes.Equal(in, out), m.Requoted, out)
			}
			if diff := cmp.Diff(values(t, in), values(t, out)); diff != "" {
				t.Errorf("%q: %s", in, diff)
			}
		}
	}
}
