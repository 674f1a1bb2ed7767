package secretfile

import (
	"fmt"
	"strings"
	"testing"
)

const k8s = "apiVersion: v1\nkind: Secret\n"

// deep would be nested too deeply outside a string.
var deep = strings.Repeat("[", maxNesting+1)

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
	{YAML, k8s + "data: {a: eA==, b: eA==, .c: eA==, d: plain}\nstringData: {b: y}\n", "b=y a=x %2Ec=x d!"},
	{YAML, k8s + "metadata: {name: p}\ndata: {a: eA==}\n---\nkind: Pod\n---\n" + k8s + "metadata: {name: q}\nstringData: {a: y}\n", "p/a=x q/a=y"},
	{TOML, "v = 1.10\n[db.main]\npw = \"a\\tb\" # c\no = {k.l = 'c:\\d', t = true}\nm = '''\nx\ny'''\nl = [1]\n",
		"v=1.10 db/main/pw=a\tb db/main/o/k/l=c:\\d db/main/o/t=true db/main/m=x\ny db/main/l!"},
	{INI, "; c\n[profile dev]\nkey = a+b/c==\nurl: h://x?a=b\nq = \"a;b\" ; c\n[s]\n  a = x;y\n  b = c:\\n\n  c = %(a)s\n",
		"profile/dev/key=a+b/c== profile/dev/url=h://x?a=b profile/dev/q=a;b s/a? s/b? s/c?"},
	{CSV, "Secrets\nNote;Key;Value\nn;a/b c;\"x;\"\"\ny\"\n;;\nn;d; x\nn;e;x\\ny\n", "a/b%20c=x;\"\ny d? e?"},
	{TOML, "[t] # " + deep + "\na = '" + deep + "'\nb = \"\"\"\\\"\"\"" + deep + "\"\"\"\"\nc = \"" + deep + "\"\n", "t/a=" + deep + ` t/b="""` + deep + `" t/c=` + deep},
	{CSV, "name, value\na, x=y\n\"b\nc\", z\n", "a=x=y b%0Ac!"},
	{MySQL, "!include /x\n[mysqld] # c\n skip-grant\na = x#y\nb = 'x\\'#y' # c\nc = a\\sb\\qc;d\na = z\n", "mysqld/b=x'#y mysqld/c=a b\\qc;d mysqld/a=z"},

	// What other vaults print.
	{JSON, `{"ARN": "arn:aws:secretsmanager:r:1:secret:a", "Name": "p/rds!a", "SecretString": "{\"u\":1}", "VersionStages": ["AWSCURRENT"]}`, `p/rds%21a={"u":1}`},
	{JSON, `{"SecretValues": [{"ARN": "arn:aws-cn:secretsmanager:r", "Name": "a", "SecretBinary": "eA=="}], "Errors": []}`, "a=x"},
	{JSON, `{"SecretList": [{"ARN": "arn:aws:secretsmanager:r", "Name": "a"}]}`, "a!"},
	{JSON, `{"Parameter": {"Name": "/p/A", "Type": "SecureString", "Value": "x", "Version": 3}}`, "p/A=x"},
	{YAML, "InvalidParameters: []\nParameters:\n- {Name: A, Type: StringList, Value: 'x,y'}\n- {Name: B, Type: String}\n", "A=x,y B!"},
	{JSON, `[{"Name": "/A", "Value": "x"}]`, "A=x"},
	{JSON, `{"name": "projects/1/secrets/a/versions/2", "payload": {"data": "MTIzNDU2Nzg5", "dataCrc32c": "3808858755"}}` + "\n" +
		`{"name": "projects/1/locations/l/secrets/b/versions/2", "payload": {"data": "Pz8_"}}` +
		`{"name": "projects/1/secrets/c/versions/2", "payload": {"data": "eA==", "dataCrc32c": "1"}}`, "a=123456789 b=??? c!"},
	{JSON, `{"attributes": {"enabled": true}, "id": "https://v.vault.azure.net/secrets/a-b/1f", "kid": null, "value": "x"}`, "a-b=x"},
	{JSON, `[{"id": "https://v.vault.azure.net/secrets/a", "name": "a"}]`, "a!"},
	{JSON, `[{"name": "A", "slotSetting": false, "value": "x"}]`, "A=x"},
	{JSON, `{"A": {"computed": "x", "note": "", "computedVisibility": "masked"}, "B": {"computed": null, "computedVisibility": "restricted"}}`, "A=x B!"},
	{JSON, `{"secrets": {"A": {"raw": "${B}", "computed": "x"}}, "success": true}`, "A=x"},
	{JSON, `[{"key": "A", "workspace": "w", "value": "x", "type": "shared", "tags": []}]`, "A=x"},
	{JSON, `{"secrets": [{"secretKey": "A", "secretValue": "x"}, {"secretKey": "B", "secretValue": "h", "secretValueHidden": true}]}`, "A=x B!"},
	{JSON, `{"lease_duration": 0, "renewable": false, "data": {"data": {"a": "x"}, "metadata": {"version": 1, "destroyed": false}}, "warnings": null}`, "a=x"},
	{JSON, `{"lease_duration": 0, "renewable": false, "data": {"db password": "x"}}`, "db%20password=x"},
	{YAML, "data:\n  a: x\nlease_duration: 2764800\nlease_id: \"\"\nrenewable: false\n", "a=x"},
	// These only resemble that.
	{JSON, `{"a": "x", "secrets": {"name": "projects/p/secrets/s"}}`, "a=x secrets/name=projects/p/secrets/s"},
	{JSON, `{"Name": "a", "Value": "x", "Type": "t"}`, "Name=a Value=x Type=t"},
	{JSON, `{"a": {"computed": "x", "b": "y"}}`, "a/computed=x a/b=y"},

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
				} else if f.Ambiguity != "" {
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
		{"a.cfg", "export A=b # c", Env}, {"a.cfg", "[s]\na=b", INI}, {"a.properties", "a: &b c", Properties},
		{"A.TOML", `a = "b"`, TOML}, {"a.ini", `a = "b"`, INI}, {"-", `a = "b"`, Env}, {"-", "A='\n[s]\n'", Env},
		{"-", `[{"a": "b"}]`, JSON}, {"a.pem", "-----BEGIN KEY-----\n", ""}, {"a.properties", "export A='b'", Env},
		{"a.toml", "A=b", Env}, {"a.toml", "a = " + strings.Repeat("[", 2000), TOML}, {"a.ini", "A=b;c", Env}, {"a.ini", "a=b ;c", INI}, {"a.cnf", "[ req ]\na = b", INI}, {"a.csv", "A=b,c", Env},
		{"my.ini", "[client]\na=b", MySQL}, {"a.ini", "[mysql]\na=b", INI}, {"a.csv", "a,b", CSV}, {"-", `["a"]`, JSON},
		{"-", "[[1,2]]", JSON}, {"-", "[[table]]\na = 1", TOML},
		// No part of a value becomes a name.
		{"-", "user:pass=word", Env}, {"-", "A=`\n[s]\nb=c`", Env}, {"token", "c2FsdA==-AAEC", ""}, {"token", "aHVudGVyMjI=\n", ""},
		{"-", strings.Repeat("QUJD", 16) + "\nYWI=", ""}, {"-", "====== Data ======\nKey  Value", ""}, {"-", "┌────┐", ""},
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
		{JSON, "{\"a\": 1,\n\"a\": \"hush\"}", "line 2: a name appears twice"},
		{JSON, "{\n\"a\": hush}", "line 2: a name or value"},
		{JSON, "{\n\"a\": \"\\hush\"}", "line 2: a string"},
		{JSON, "{\n\"a\": \"hush\"\n", "line 2: the file ends"},
		{JSON, "{}\n{}", "line 2: text follows"},
		{JSON, "{\n\"a\": \"hush\xe9\"}", "line 2: this is not text in UTF-8"},
		{JSON, `{"Parameters": [{"Name": "a", "Value": "hush"}], "b": "y"}`, "--format json:plain"},
		{YAML, "- {key: a, value: x,hush}", "line 1: a member is unknown"},
		{JSON, `["hush"]`, "line 1: an object"},
		{JSON, `[{"user": "a", "password": "hush"}]`, "convert it to an object"},
		{JSON, "\n" + strings.Repeat("[", 5000), "line 2: objects are nested"},
		{JSON, `{"` + strings.Repeat("a", 2000) + `": {"b": "hush"}}`, "too long"},
		{JSON, `{"data": {"data": null, "metadata": {"version": 1, "destroyed": true}}}`, "a live version"},
		{TOML, "a = 1\n" + strings.Repeat("a.", 5000) + "a = 'hush'", "line 2: objects are nested"},
		{CSV, "a,hush\n", "line 1: the columns"},
		{CSV, "name,value\n\na,hush,x\n", "line 3: the row has more cells"},
		{CSV, "name,value\na,\"hush\nb,c\n", "line 2: a quote"},
		{CSV, "name,value\na,x\nhush\n", "line 3: the row lacks"},
		{Properties, "a=1\nb=C:\\users\\hush", `line 2: a \u lacks`},
		{MySQL, "a=hush", "line 1: an option comes before"},
		{YAML, "a: 1\nb: *hush\nc: 1\n", "line 2: an alias"},
		{YAML, "a: \"hush\nb: 1\nc: 1\n", "line 1: a quote"},
		{YAML, "a: 1\nb:\n  c: 1\n  d: 'a'hush\ne: 1\n", "line 4: the indentation"},
		{YAML, "a:\n\tb: hush\n", "line 2: a tab"},
		{YAML, "a: {b: 1}\na: {c: hush}\n", "line 2: a name appears twice"},
		{YAML, "a: &a\n  b: *a\n", "line 2: an alias is used inside"},
		{YAML, bomb, "aliases repeat too many"},
		{YAML, "apiVersion: v1\nkind: SealedSecret\nmetadata: {name: a}\n", "encrypted"},
		{TOML, "a = 1\nb = hush\n", "line 2: a value"},
		{TOML, "a = 1\nb = \"hush\n", "line 2: a string"},
		{TOML, "a = 1\na = 'hush'\n", "line 2: a name appears twice"},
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
