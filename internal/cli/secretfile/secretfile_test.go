package secretfile

import (
	"fmt"
	"strings"
	"testing"
)

const k8s = "apiVersion: v1\nkind: Secret\n"

// samples are texts with their fields. A fault is shown as !, and a doubt as ?.
var samples = []struct {
	format     Format
	text, want string
}{
	{JSON, "// settings\n{\"a\": {\"b\": 1.10, /* c */ \"u\": \"h://x\",},\n\"l\": [1], \"n\": null}", "a/b=1.10 a/u=h://x l! n!"},
	{JSON, `{"apiVersion": "v1", "kind": "SecretList", "items": [{"data": {"a": "eA=="}}]}`, "a=x"},
	{JSON, `{"apiVersion": "2", "kind": "bot"}`, "apiVersion=2 kind=bot"},
	{YAML, "%YAML 1.2\n---\na: 0123\n...\n---\nb: no\n---\n", "a=0123 b=no"},
	{YAML, "a: &a {x: 1, y: 1}\nb: &b {y: 2, z: 2}\nc:\n  x: 3\n  <<: [*a, *b]\nd: *b\n", "a/x=1 a/y=1 b/y=2 b/z=2 c/x=3 c/y=1 c/z=2 d/y=2 d/z=2"},
	{YAML, "a: &p x=y\nb: *p\nc: |\n  one\n  two\nd: !tag x\n", "a=x=y b=x=y c=one\ntwo\n d!"},
	{YAML, "{a: b}", "a=b"},
	{YAML, k8s + "data: {a: eA==, b: eA==, .c: eA==, d: plain}\nstringData: {b: y}\n", "b=y a=x c=x d!"},
	{YAML, k8s + "metadata: {name: p}\ndata: {a: eA==}\n---\nkind: Pod\n---\n" + k8s + "metadata: {name: q}\nstringData: {a: y}\n", "p/a=x q/a=y"},
	{TOML, "v = 1.10\n[db.main]\npw = \"a\\tb\" # c\no = {k.l = 'c:\\d', t = true}\nm = '''\nx\ny'''\nl = [1]\n",
		"v=1.10 db/main/pw=a\tb db/main/o/k/l=c:\\d db/main/o/t=true db/main/m=x\ny db/main/l!"},
	{INI, "; c\n[profile dev]\nkey = a+b/c==\nurl: h://x?a=b\nq = \"a;b\" ; c\n[s]\n  a = x;y\n  b = c:\\n\n  c = %(a)s\n",
		"profile/dev/key=a+b/c== profile/dev/url=h://x?a=b profile/dev/q=a;b s/a? s/b? s/c?"},
	{INI, "[db]\npassword:abc=def\n", "db/password:abc?"},
	{INI, "K = v\nA:B:C = x y\nD =\u00a0z\n", "K=v A:B:C=x y D?"},
}

func TestDetectAndRead(t *testing.T) {
	for _, c := range samples {
		for _, text := range []string{c.text, "\ufeff" + strings.ReplaceAll(c.text, "\n", "\r\n")} {
			if got, err := Detect("secrets.txt", []byte(text)); got != c.format {
				t.Errorf("%q is taken for %s: %v", text, got, err)
			}
			content, err := Read([]byte(text), c.format)
			var got []string
			for _, f := range content.Fields {
				value := "=" + f.Value
				if f.Fault != "" {
					value = "!"
				} else if f.Doubt != "" {
					value = "?"
				}
				got = append(got, strings.Join(f.Path, "/")+value)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("%q has %q, want %q: %v", text, got, c.want, err)
			}
		}
	}
}

func TestTheNameIsOnlyAHint(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       Format
	}{
		{"a.env", `{"a": "b"}`, JSON}, {"a.json", "a: b", YAML}, {"a.yaml", "A=b: c", Env}, {"a.json", "{a: b}", JSON},
		{"a.cfg", "export A=b # c", Env}, {"a.cfg", "[s]\na=b", INI}, {"a.properties", "a: &b c", Env},
		{"A.TOML", `a = "b"`, TOML}, {"a.ini", `a = "b"`, INI}, {"-", `a = "b"`, Env}, {"-", "A='\n[s]\n'", Env},
		{"-", `[{"a": "b"}]`, JSON}, {"a.pem", "-----BEGIN KEY-----\n", ""}, {"a.properties", `a=b\:c`, ""},
	} {
		if got, _ := Detect(c.name, []byte(c.text)); got != c.want {
			t.Errorf("%s with %q is %q, want %q", c.name, c.text, got, c.want)
		}
	}
}

func TestErrorsHaveLineAndCauseButNoValue(t *testing.T) {
	bomb := "a0: &a0 {x: y}\n"
	for i := range 40 {
		bomb += fmt.Sprintf("a%d: &a%[1]d {<<: [*a%d, *a%[2]d]}\n", i+1, i)
	}
	for _, c := range []struct {
		format     Format
		text, want string
	}{
		{JSON, "{\n\"a\": \"hush\"\n\"b\": 1}", "line 3: a comma"},
		{JSON, strings.Repeat(" ", maxCommented) + "{\n\"a\": \"hush\"\n\"b\": 1}", "line 3: a comma"},
		{JSON, "{\"a\": 1,\n\"a\": \"hush\"}", "line 2: a name is there twice"},
		{JSON, "{\n\"a\": hush}", "line 2: a name or value"},
		{JSON, "{\n\"a\": \"\\hush\"}", "line 2: a string"},
		{JSON, "{\n\"a\": \"hush\"\n", "line 2: the file ends"},
		{JSON, "{}\n{}", "line 2: text follows"},
		{JSON, "{\n\"a\": \"hush\xe9\"}", "line 2: this is not text in UTF-8"},
		{JSON, `["hush"]`, "line 1: an object"},
		{YAML, "a: 1\nb: *hush\nc: 1\n", "line 2: an alias"},
		{YAML, "a: \"hush\nb: 1\nc: 1\n", "line 1: a quote"},
		{YAML, "a: 1\nb:\n  c: 1\n  d: 'a'hush\ne: 1\n", "line 4: the indentation"},
		{YAML, "a:\n\tb: hush\n", "line 2: a tab"},
		{YAML, "a: {b: 1}\na: {c: hush}\n", "line 2: a name is there twice"},
		{YAML, "a: &a\n  b: *a\n", "contains itself"},
		{YAML, bomb, "aliases stand for too much"},
		{YAML, "apiVersion: v1\nkind: SealedSecret\nmetadata: {name: a}\n", "encrypted"},
		{TOML, "a = 1\nb = hush\n", "line 2: a value"},
		{TOML, "a = 1\nb = \"hush\n", "line 2: a string"},
		{TOML, "a = 1\na = 'hush'\n", "line 2: a name is there twice"},
		{INI, "[s]\na = 1\n  hush=\n", "line 3: the line is indented"},
		{YAML, "a: 1\nb:\u00a0hush\n", "Line 2 has a no-break space"},
		{INI, "[s]\nhush\n", "line 2: the line is not like"},
	} {
		_, err := Read([]byte(c.text), c.format)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%.60q: %v, want %q", c.text, err, c.want)
		}
	}
}
