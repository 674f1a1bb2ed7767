package render

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// rendered fills one value into all references. It returns the text, or else the first fault.
func rendered(name, text, value string) (out, fault string) {
	var filled []byte
	t, faults := Parse([]byte(text), name)
	var values []string
	if len(faults) == 0 {
		values, faults = t.Values(func(dotenv.Ref) (dsv.Secret, bool) { return dsv.SecretOf([]byte(value)), true })
	}
	if len(faults) == 0 {
		filled, faults = t.Render(values)
	}
	if len(faults) > 0 {
		return "", faults[0].Detail
	}
	return string(filled), ""
}

const (
	service = "services:\n  s:\n    image: i\n    "
	pod     = "apiVersion: v1\nkind: Pod\n"

	kubeconfig = "apiVersion: v1\nkind: Config\n"
	podInJSON  = `{"apiVersion": "v1", "kind": "Pod", `
)

func TestFilled(t *testing.T) {
	for _, c := range []struct{ name, text, value, want string }{
		{"nginx.conf", "set $a \"Bearer secret(A)\";\r\n", "a+b/c==", "set $a \"Bearer a+b/c==\";\r\n"},
		{"nginx.conf", "server secret(A);", "db:5432", "server db:5432;"},
		{"redis.conf", "requirepass secret(A)", ordinary, "requirepass p@ss!w0rd"},
		{"a.conf", `# it's "secret(A)"`, "a b;#!", `# it's "a b;#!"`},
		{"a.conf", "Basic secret(A | b64)", "??>", "Basic Pz8+"},
		{"a.conf", "pg://u:secret(A | urlencode)@h", "p@ s", "pg://u:p%40%20s@h"},
		{"a.conf", `get_secret(A) enc(A) secret\(s) secret\\( secret(A) \nsecret(A) \nsecret\(`, "x", `get_secret(A) enc(A) secret(s) secret\( x \nx \nsecret(`},
		{"airflow.cfg.dsv", "c = secret(A | text)", "p%%40", "c = p%%40"},
		{"alembic.ini", "c = {\n  \"p\": secret(A | json)\n  }", "p%", "c = {\n  \"p\": \"p%%\"\n  }"},
		{"a.cfg", "c = pg://u:secret(A | configparser | urlencode)@h", "p@", "c = pg://u:p%%40@h"},
		{"a.pem", "secret(A | raw)", "secret(B)\n", "secret(B)\n"},
		{"Dockerfile", "ENV A=secret(A)\nRUN a secret(A | sh)", ordinary, "ENV A=p@ss!w0rd\nRUN a 'p@ss!w0rd'"},
		{".env", "A=secret(A | json)", "5$ or 6$", `A="5$ or 6$"`},
		{".env", "A=secret(A | json)", `a\user`, `A="a\\user"`},
		{".env", "A=secret(A | sh)", "a$b", "A='a$b'"},
		{".env.toml", "A=secret(A | toml)", "a$b", `A="a$b"`},
		{"test.env.js", "a.b = secret(A | json)", "a+b", `a.b = "a+b"`},
		{"a.properties.sh", "A=secret(A)", "a b", "A='a b'"},

		{"a.yaml", "a: secret(A)", "10.0.0.1", "a: 10.0.0.1"},
		{"a.yaml", "a: secret(A)\nb: secret(A)secret(A)", "54", "a: 54\nb: 5454"},
		{"a.yaml", "a: secret(A)", "1234567", "a: 1234567"},
		{"values.yaml", "a: secret(A)", "123456", "a: 123456"},
		{"values-prod.yaml.dsv", "a: secret(A)\nb: secret(A | raw)", "1234567", "a: \"1234567\"\nb: 1234567"},
		{"a.yaml.dsv", "a: secret(A)", "0123", `a: "0123"`},
		{"a.yaml", "a: secret(A)", "0x" + strings.Repeat("ab", 32), `a: "0x` + strings.Repeat("ab", 32) + `"`},
		{"a.yaml", "a: secret(A)", "+1:30.5", `a: "+1:30.5"`},
		{"a.yaml", "a: secret(A)", "1.5e+999", `a: "1.5e+999"`},
		{"a.yaml", "a: secret(A | yaml)", "a$b", `a: "a$b"`},
		{"a.yaml", "secret(A): 1", "a: b", `"a: b": 1`},
		{"a.yaml", "# a: secret(A)\nb: 1", "a: 'b", "# a: a: 'b\nb: 1"},
		{"a.yaml", "- PW=secret(A | yaml) # c", "a #b", `- "PW=a #b" # c`},
		{"a.yaml", "a: |-\n  secret(A)\nb: 1", "x\ny", "a: |-\n  x\n  y\nb: 1"},
		{"a.yaml", "a: |\n  [secret(A | json)]\n  b: secret(A | yaml)", "\n", "a: |\n  [\"\\n\"]\n  b: \"\\n\""},
		{"a.yaml", "a: {{ if .b }}\nc: secret(A | yaml)\n{{ end }}", "x", "a: {{ if .b }}\nc: \"x\"\n{{ end }}"},
		{"a.yaml", "run: login secret(A | yaml)", "a b", `run: login "a b"`},
		{"-", service + "environment: [A=secret(A)]", "a$b", service + "environment: [A=a$$b]"},
		{"compose.yaml", "a: secret(A | yaml)", "a$b", `a: "a$$b"`},
		{"compose.yaml", "a: secret(A | yaml)", "a$!", `a: "a$!"`},
		{"composer.yaml", "a: secret(A | yaml)", "a$b", `a: "a$b"`},
		{"-", service + "healthcheck: {test: [CMD-SHELL, a secret(A)]}", "$b c", service + "healthcheck: {test: [CMD-SHELL, a '$$b c']}"},
		{"-", pod + "env: [{value: secret(A)}]\nb: secret(A)", "$(B)", pod + "env: [{value: \"$$(B)\"}]\nb: \"$(B)\""},
		{"-", pod + "livenessProbe: {exec: {command: [secret(A)]}}", "a$$b", pod + `livenessProbe: {exec: {command: ["a$$$$b"]}}`},
		{"-", pod + "preStop: {exec: {command: [secret(A)]}}", "a$$b", pod + `preStop: {exec: {command: ["a$$b"]}}`},
		{"-", kubeconfig + "exec: {env: [{value: secret(A)}]}", "a$b", kubeconfig + `exec: {env: [{value: "a$b"}]}`},
		{"-", kubeconfig + "exec: {args: [secret(A | yaml)]}", "a$$b", kubeconfig + `exec: {args: ["a$$b"]}`},
		{"-", kubeconfig + "exec: {args: [secret(A)]}", "12", kubeconfig + `exec: {args: ["12"]}`},
		{"-", podInJSON + `"args": ["secret(A)", secret(A | json)], "b": "secret(A)"}`, "a$$b", podInJSON + `"args": ["a$$$$b", "a$$$$b"], "b": "a$$b"}`},
		{"-", podInJSON + `"env": [{"value": secret(A | json)}]}`, "a$b", podInJSON + `"env": [{"value": "a$b"}]}`},
		{"-", pod + "stringData: {a: secret(A)}", "1234", pod + `stringData: {a: "1234"}`},
		{"-", pod + "data:\n  a.properties: |\n    a=secret(A)\n", `é\`, pod + "data:\n  a.properties: |\n    a=\\u00E9\\\\\n"},
		{"-", pod + "data:\n  a.yaml: |\n    a: secret(A)\n", "a #b", pod + "data:\n  a.yaml: |\n    a: \"a #b\"\n"},
		{"a.yaml", `a: '{"b": "secret(A)"}'`, `'"`, `a: '{"b": "''\""}'`},

		{"a.json", `{"port": secret(A)}`, "5432", `{"port": 5432}`},
		{"a.json", `{"a": secret(A | json)}`, "<5", `{"a": "\u003c5"}`},
		{"a.json", "{ // \"secret(A)\n\"a\": secret(A),}", "a b", "{ // \"a b\n\"a\": \"a b\",}"},
		{"a.toml", "[db]\npw = secret(A | json)", `a"b`, "[db]\npw = \"a\\\"b\""},
		{"a.toml", "[secret(A)]\npw = 'secret(A)'", "a.b", "[a.b]\npw = 'a.b'"},
		{"a.toml", "pw = 'secret(A)' # c", "it's", `pw = "it's" # c`},
		{"a", `<?xml version="1.1"?><a b="&own;">secret(A)</a>`, "é\u0085", `<?xml version="1.1"?><a b="&own;">é&#x85;</a>`},
		{"a.properties", "a=secret(A | json)", " é\\😀", `a=\u0020\u00E9\\\uD83D\uDE00`},
		{"a.properties", "a secret(A)", "=\n", `a \=\n`},

		{"a.ini", "a = secret(A)", "Ab8Q~x7 *?", "a = Ab8Q~x7 *?"},
		{"my.cnf", "password=secret(A | json)", "a #b", `password="a #b"`},
		{"backup.cnf", "[client]\npassword=secret(A)", `a#"\`, "[client]\npassword=\"a#\\\"\\\\\""},
		{"php.ini", "a=secret(A)", "a|$b", `a="a|\$b"`},
		{"a.ini", "a=b secret(A | git)", "a;", `a="b a;"`},
		{"alembic.ini", "url = pg://u:secret(A | urlencode)@h", "@", "url = pg://u:%%40@h"},

		{"a.xml", `<a b="secret(A)">"secret(A)"</a>`, "x]]>y", `<a b="x]]>y">"x]]&gt;y"</a>`},
		{"a.sh", "A=x-secret(A | urlencode) B=secret(A | urlencode) C=x:secret(A | urlencode)", "~a", "A=x-~a B='~a' C=x:'~a'"},
		{"a.sh", "cat >/etc/default/a <<'E'\nPW=secret(A | sh)\nE\n", "a$b", "cat >/etc/default/a <<'E'\nPW='a$b'\nE\n"},
		{"a.sh", "cat >/etc/default/a <<E\nPW=secret(A | sh)\nE\n", "a$b", "cat >/etc/default/a <<E\nPW='a\\$b'\nE\n"},
		{"a.sh", "bash -s <<'E'\na secret(A | sh) --b=secret(A | sh)\nE\n", "c d", "bash -s <<'E'\na 'c d' --b='c d'\nE\n"},
		{"a.sh", "A=secret(A | json)", "5$ or 6$", `A="5$ or 6$"`},
		{"a.sh", "A=secret(A | json)", "$(y)", "A='$(y)'"},
		{"a.sh", "A=$'secret(A)'", `'\n`, `A=$'\'\\n'`},
		{"a.sh", `A="${A:-secret(A)}"`, "a b", `A="${A:-a b}"`},
		{"a.sh", "cat >\"$d/a.yml\" <<E\na: secret(A | yaml)\nE\n", "$b", "cat >\"$d/a.yml\" <<E\na: \"\\$b\"\nE\n"},
		{"a.sh", "cat >.env <<E\nA=secret(A | sh)\nE\n", "a b", "cat >.env <<E\nA='a b'\nE\n"},
		{"a.sh", "sudo bash <<E\nlogin secret(A)\nE\n", "$b", "sudo bash <<E\nlogin '\\$b'\nE\n"},
	} {
		if got, fault := rendered(c.name, c.text, c.value); got != c.want {
			t.Errorf("%q with %q is %q, want %q: %s", c.text, c.value, got, c.want, fault)
		}
	}
}

// TestAdviceWorks has each refusal, and what the template gives after it was changed as the refusal says.
func TestAdviceWorks(t *testing.T) {
	for _, c := range []struct{ name, text, value, advice, changed, want string }{
		{"a.conf", "a secret(A);", "x; b y", "| text writes one line", "a secret(A | text);", "a x; b y;"},
		{"a.conf", "secret(A | text)", "x\ny", "| raw writes any value unchecked", "secret(A | raw)", "x\ny"},
		{"-", `a: "secret(A)"`, `x"`, "| yaml", `a: "secret(A | yaml)"`, `a: "x\""`},
		{"-", `{a: secret(A)}`, `x"`, "| json", `{a: secret(A | json)}`, `{a: "x\""}`},
		{"-", `a = 'secret(A)'`, `x'`, "| toml", `a = 'secret(A | toml)'`, `a = "x'"`},
		{"-", `<a>secret(A)</a>`, `<`, "| xml", `<a>secret(A | xml)</a>`, `<a>&lt;</a>`},
		{"-", `a="b secret(A)"`, `$`, "| sh", `a="b secret(A | sh)"`, `a="b \$"`},
		{"-", `a=secret(A)`, `\`, "| properties", `a=secret(A | properties)`, `a=\\`},
		{"a.conf", "a secret(A) b;", "", "put it in quotes", `a "secret(A)" b;`, `a "" b;`},
		{"a.conf", "pg://u:secret(A)@h", "x@other/", "| urlencode", "pg://u:secret(A | urlencode)@h", "pg://u:x%40other%2F@h"},
		{"a.conf", "h://h/secret(A | b64)", "??>", "add | urlencode", "h://h/secret(A | b64 | urlencode)", "h://h/Pz8%2B"},
		{"a.conf", "{{ secret(A) }}", "x", "write the reference alone", "secret(A)", "x"},
		{"a.conf", `a "secret(A | json)"`, "x", "remove the quotes around it", "a secret(A | json)", `a "x"`},
		{"a.conf", "secret(A | ini)", "x", "one of | json", "secret(A | text)", "x"},
		{"nginx.conf", "set $a secret(A | sh);", "it's", "| raw between them", `set $a "secret(A | raw)";`, `set $a "it's";`},
		{"a", "# A=secret(A | sh)\nB=secret(A | sh)", "x\ny", "remove the line", "B=secret(A | sh)", "B='x\ny'"},
		{"a.xml", "<a><!--secret(A)--></a>", "x-", "remove the line", "<a></a>", "<a></a>"},

		{"a.yaml", "a: secret(A)", "a$b", "| text", "a: secret(A | text)", `a: "a$b"`},
		{"a.yaml", "a: secret(A)", "a$b", "| compose", "a: secret(A | compose)", `a: "a$$b"`},
		{"a.yaml", "- PW=secret(A | sh)", ordinary, "| text", "- PW=secret(A | text)", "- PW=p@ss!w0rd"},
		{"a.yaml", "- PW=secret(A | json)", ordinary, "| text", "- PW=secret(A | text)", "- PW=p@ss!w0rd"},
		{"a.yaml", "a: Bearer secret(A | sh)", "x", "| text", "a: Bearer secret(A | text)", "a: Bearer x"},
		{"a.yaml", "a: |\n  pw=secret(A | yaml)", "x", "| text", "a: |\n  pw=secret(A | text)", "a: |\n  pw=x"},
		{"a.yaml", "- PW=secret(A | xml)", "&", "| text", "- PW=secret(A | text)", "- PW=&"},
		{"a.yaml", "a: pg://u:secret(A | yaml)@h", "@", "| urlencode", "a: pg://u:secret(A | urlencode)@h", "a: pg://u:%40@h"},
		{"a.yaml", "a: jdbc:x://secret(A)", "h:1", "| text", "a: jdbc:x://secret(A | text)", "a: jdbc:x://h:1"},
		{"a.yaml", "run: login secret(A)", "a;b", "| sh", "run: login secret(A | sh)", "run: login 'a;b'"},
		{"a.yaml", "a: login secret(A)", "a;b", "| sh", "a: login secret(A | sh)", "a: login 'a;b'"},
		{"a.yaml", "a: h=1;p=secret(A)", "a;b", "store the whole string", "a: secret(A)", `a: "a;b"`},
		{"a.yaml", "a: {{ b }} c\nd:\n- PW=secret(A | yaml)", "x", "a whole value", "a: {{ b }} c\nd:\n  PW: secret(A | yaml)", "a: {{ b }} c\nd:\n  PW: \"x\""},
		{"a.yaml", "a: {{ b }} c\nd: secret(A)", "x y", "| yaml", "a: {{ b }} c\nd: secret(A | yaml)", "a: {{ b }} c\nd: \"x y\""},
		{"-", "a: {{ b }} c\nd:\n- PW=secret(A | yaml)", "x", "a whole value", "a: {{ b }} c\nd:\n  PW: secret(A | yaml)", "a: {{ b }} c\nd:\n  PW: \"x\""},
		{"compose.yaml", "a: b: c\nd: secret(A | yaml)", "$x", "fix the file", "d: secret(A | yaml)", `d: "$$x"`},
		{"a.toml", "a = {{ b }}\nc = \"secret(A)\"", `"`, "| toml", "a = {{ b }}\nc = secret(A | toml)", "a = {{ b }}\nc = \"\\\"\""},
		{"a.yaml", "a.yaml: |\n  - P=secret(A)", "a #b", "in double quotes", "a.yaml: |\n  - \"P=secret(A)\"", "a.yaml: |\n  - \"P=a #b\""},
		{"a.yaml", "secret(A): 1", strings.Repeat("a", 2000), "would be misread", `a: "secret(A)"`, `a: "` + strings.Repeat("a", 2000) + `"`},
		{"compose.yaml", "a: ${A:-secret(A | text)}", "}", "write the reference alone", "a: secret(A | text)", `a: "}"`},
		{"application.yml", "a: ${A:secret(A | text)}", "}", "write the reference alone", "a: secret(A | text)", `a: "}"`},

		{"a.json", `{"a": "secret(A)"}`, "${B}", "| text", `{"a": "secret(A | text)"}`, `{"a": "${B}"}`},
		{"a.json", `{"a": secret(A | json)}`, "\xff", "| b64", `{"a": secret(A | b64)}`, `{"a": "/w=="}`},
		{"a.xml", "<a>secret(A | xml)</a>", "\x01", "| b64", "<a>secret(A | b64)</a>", "<a>AQ==</a>"},
		{"a.xml", "<a>secret(A | json)</a>", "x", "| text", "<a>secret(A | text)</a>", "<a>x</a>"},

		{"a.ini", "a=secret(A | sh)", "it's", "| mysql", "a=secret(A | mysql)", `a="it's"`},
		{"a.ini", "a=secret(A)", "a|b", "| php", "a=secret(A | php)", `a="a|b"`},
		{"a.ini", "a=secret(A)", "a;b", "| git", "a=secret(A | git)", `a="a;b"`},
		{"a.ini", "a=secret(A)", "5%", "| configparser", "a=secret(A | configparser)", "a=5%%"},
		{"a.ini", "a=secret(A)", "a#b", "| goini", "a=secret(A | goini)", `a="""a#b"""`},
		{"a.ini", "a=secret(A)", "a#%", "| text", "a=secret(A | text)", "a=a#%"},
		{"a.ini", "a=secret(A | text)", "a\nb", "| b64", "a=secret(A | b64)", "a=YQpi"},
		{"my.cnf", `a=b\c secret(A | text)`, "#", `put that whole string in "`, `a="b\c secret(A | text)"`, `a="b\c #"`},

		{"a.sh", "cat >.env <<'E'\nA=secret(A | json)\nE\n", "a$b", "use | sh", "cat >.env <<'E'\nA=secret(A | sh)\nE\n", "cat >.env <<'E'\nA='a$b'\nE\n"},
		{"a.yaml", ".env: |\n  A=secret(A | yaml)\n", "a$b", "use | sh", ".env: |\n  A=secret(A | sh)\n", ".env: |\n  A='a$b'\n"},
		{"a.sh", "a=`b secret(A)`", `\`, "assign it to a variable", "v=secret(A); a=`b \"$v\"`", "v='\\'; a=`b \"$v\"`"},
		{"a.sh", "a=$((secret(A)))", "b[$(c)]", "assign it to a variable", "v=secret(A)", "v='b[$(c)]'"},
		{"a.sh", "cat <<E\nsecret(A)\nE\n", "a\nE\nb", "assign it to a variable", "v=secret(A); cat <<E\n$v\nE\n", "v='a\nE\nb'; cat <<E\n$v\nE\n"},
		{"a.sh", "cat <<-E\n\tsecret(A)\n\tE\n", "\ta", "assign it to a variable", "v=secret(A)", "v='\ta'"},
		{"a.sh", "cat <<E\npw=secret(A | sh)\nE\n", "$", "| text", "cat <<E\npw=secret(A | text)\nE\n", "cat <<E\npw=\\$\nE\n"},
	} {
		if got, fault := rendered(c.name, c.text, c.value); !strings.Contains(fault, c.advice) {
			t.Errorf("%q with %q is %q, with the fault %q; want %q", c.text, c.value, got, fault, c.advice)
		}
		if got, fault := rendered(c.name, c.changed, c.value); got != c.want {
			t.Errorf("%q with %q is %q, want %q: %s", c.changed, c.value, got, c.want, fault)
		}
	}
}

// TestRefused has the cases that no change of a filter fixes.
func TestRefused(t *testing.T) {
	for _, c := range []struct{ name, text, value, want string }{
		{"nginx.conf", `a "secret(A)";`, "$host", "break the syntax around it"},
		{"nginx.conf", `a "b"secret(A)"c";`, "x;y", "break the syntax around it"},
		{"a.conf", "h://h/secret(A | urlencode)", "..", "store another"},
		{"a.conf", "secret(A | file)", "x", "only under dsvctl run"},
		{"a.conf", marker(0) + " secret(A)", "x", "reserves"},
		{"a.yaml", strings.Repeat("- secret(A)\n", dotenv.MaxSecret+1), "x", "split it"},
		{"application.properties", "a=secret(A | properties)", "${b}", "Spring expands"},
		{"a.yaml", "spring: {a: secret(A | yaml)}", "#{b}", "Spring expands"},
		{"a.sh", "a=secret(A) " + strings.Repeat("$(", 100_000), "x", "nested too deeply"},
		{"a.yaml", "a: secret(A)\nb: " + strings.Repeat("[", 20_000), "x", "nested too deeply"},
		{"a.toml", "a = secret(A)\nb = " + strings.Repeat("[", 20_000), "x", "nested too deeply"},
		{"a.sh", "cat >.env <<E\nA=secret(A)\nE\n", "x\nB=y", "a longer string"},
		{"-", pod + "data:\n  .env: |\n    A=secret(A)\n", "a$b #c", "a longer string"},
		{".env.dsv", "A=secret(A | json)", "a$b", "env render --format"},
		{".env.dsv", "A=secret(A | json)", "p&w", "env render --format"},
		{"a.sh", "cat >.env <<'E'\nA=secret(A | json)\nE\n", "p&w", "use | sh"},
		{"prod.env", "export A=secret(A | yaml)", "`b`", "env render --format"},
		{".env.local", "A = secret(A | toml)", "${b}", "env render --format"},
		{".env.dsv", "A=secret(A)", "a$b", "dsvctl env render"},
		{"a.sh", "a=secret(A)" + strings.Repeat("&&a", 20_000), "x", "nested too deeply"},
		{"a.sh", "a=secret(A)" + strings.Repeat("|a", 20_000), "x", "nested too deeply"},
		{"a.sh", "a=secret(A)$((1" + strings.Repeat("+1", 20_000) + "))", "x", "nested too deeply"},
		{"a.sh", "a=secret(A); if a; then a" + strings.Repeat("; elif a; then a", 20_000) + "; fi", "x", "nested too deeply"},
	} {
		if got, fault := rendered(c.name, c.text, c.value); !strings.Contains(fault, c.want) {
			t.Errorf("%.50q with %q is %.50q, with the fault %q; want %q", c.text, c.value, got, fault, c.want)
		}
	}
}

func TestAReferenceBehindAWord(t *testing.T) {
	if _, fault := rendered("a.conf", "a secret(A)\nb prod_secret(A)", "x"); !strings.Contains(fault, `write secret\( if it is text`) {
		t.Errorf("the fault is %q", fault)
	}
	if got, fault := rendered("a.conf", `secret(A) prod_secret\(A) get_secret(A)`, "x"); got != "x prod_secret(A) get_secret(A)" {
		t.Errorf("got %q, with the fault %q", got, fault)
	}
}

func TestWhatAReaderWouldChangeIsRefused(t *testing.T) {
	const secret = "apiVersion: v1\nkind: Secret\n"
	const configMap = "apiVersion: v1\nkind: ConfigMap\n"
	for _, c := range []struct{ name, text, value, want string }{
		{"s.yaml", secret + "data:\n  a: secret(A)", "QUJD", decodedAsBase64},
		{"s.yaml", secret + "data:\n  a: |\n    {\"p\": secret(A | json)}", "x", decodedAsBase64},
		{"s.json", `{"apiVersion": "v1", "kind": "List", "items": [{"data": {"a": "secret(A)"}, "kind": "Secret"}]}`, "x", decodedAsBase64},
		{"s.sh", "kubectl apply -f - <<E\n" + secret + "data:\n  a: secret(A)\nE\n", "x", decodedAsBase64},
		{"s.yaml", configMap + "binaryData: {a: secret(A)}", "x", decodedAsBase64},
		{"config", kubeconfig + "users: [{user: {client-key-data: secret(A)}}]", "x", decodedAsBase64},
		{"a.yaml", "a: !!binary secret(A)", "QUJD", decodedAsBase64},
		{"s.yaml", secret + "stringData: &both {a: secret(A)}\ndata: {<<: *both}", "x", decodedAsBase64},
		{"s.json", "{\n\t\"apiVersion\": \"v1\",\n\t\"kind\": \"Secret\",\n\t\"data\": {\n\t\t\"a\": secret(A | json)\n\t}\n}", "x", decodedAsBase64},
		{"s.json", `{"apiVersion":"v1","kind":"ConfigMap","binaryData":{"a":"secret(A)"}}`, "x", decodedAsBase64},
		{"s.yaml", secret + "metadata:\n  name: {{ .Name }}-db\ndata:\n  a: secret(A)", "x", decodedAsBase64},
		{"s.yaml", secret + "metadata:\n  name: {{ .Name }}-db\ndata:\n  a: secret(A | b64)\n---\n" + configMap + "data:\n  a: secret(A)", "x", ""},
		{"s.yaml", secret + "data:\n  a: secret(A | b64)\n  b: secret(A | text)\nstringData:\n  c: secret(A)", "x", ""},
		{"s.yaml", configMap + "data:\n  a: secret(A)", "a$b", ""},

		{"a.php", "$a = secret(A | json);", "a$b", unknownLanguage},
		{"a.rb", "a = secret(A | json)", "#{b}", unknownLanguage},
		{"a.tfvars", "a = secret(A | toml)", "${b}", unknownLanguage},
		{"a.pl", `$a = "secret(A)";`, "p@ss", unknownLanguage},
		{"Makefile", "A=secret(A | sh)", "a$b", unknownLanguage},
		{"s.yaml", configMap + "data:\n  a.rb: |\n    a = secret(A | json)", "#{b}", unknownLanguage},
		{"a.cfg", "a = pg://u:secret(A | urlencode)@h", "p@", unknownPercent},
		{"a.ini", "a = pg://u:secret(A | urlencode)@h", "p@", unknownPercent},
		{"override.conf", "[Service]\nEnvironment=A=pg://u:secret(A | urlencode)@h", "p@", unknownPercent},
		{"backup", "0 3 * * * root dump pg://u:secret(A | urlencode)@h", "p@", unknownPercent},
		{"a.conf", "a secret(A | json)", "a$b", unknownLanguage},
		{"a.conf", "a secret(A | json)", "p@ss!", ""},
		{"a.ini", "a = secret(A | json)", "x", "gets quotes, which some INI parsers treat as part of the value: name your parser with " + iniFilters},
		{"a.ini", "a = pg://u:secret(A | text | urlencode)@h", "p@", ""},
		{"airflow.cfg", "a = pg://u:secret(A | urlencode)@h", "p@", unknownPercent},
		{"airflow.cfg", "a = pg://u:secret(A | configparser | urlencode)@h", "p@", ""},
		{"a.php", "$a = secret(A | json);", "a+b/c==", ""},
		{"a.php", "$a = 'secret(A | text)';", "a$b", ""},
		{"a.json", `{"a": secret(A)}`, `a"$b`, ""},
		{"-", "a: secret(A | yaml)", "a$b", ""},
		{"Dockerfile", "RUN a secret(A | sh)", "a$b", ""},
	} {
		if _, fault := rendered(c.name, c.text, c.value); fault != c.want {
			t.Errorf("%s with %q and %q has the fault %q, want %q", c.name, c.text, c.value, fault, c.want)
		}
	}
}

func TestXMLStaysInUTF16(t *testing.T) {
	const declaration = `<?xml version="1.0" encoding="UTF-16"?>`
	for mark, unit := range map[string]string{"\xff\xfe": "%c\x00", "\xfe\xff": "\x00%c"} {
		encode := func(text string) (out string) {
			for _, c := range text {
				out += fmt.Sprintf(unit, c)
			}
			return out
		}
		got, fault := rendered("a", mark+encode(declaration+"<a>secret(A)</a>"), "é")
		if want := encode(declaration + "<a>&#xE9;</a>"); got != mark+want {
			t.Errorf("got %q, want %q: %s", got, want, fault)
		}
	}
}

// FuzzTemplate looks for a panic, a marker in the result, and a part of the value in a fault.
func FuzzTemplate(f *testing.F) {
	dialects := []dialect{yamlDialect, composeDialect, jsonDialect, tomlDialect, xmlDialect, propertiesDialect, shellDialect, mysqlDialect, phpDialect}
	for i, d := range dialects {
		for _, s := range d.states {
			f.Add(uint8(i), strings.ReplaceAll(s.text, "REF", "secret(A | text)"), "a'\"\n$ #")
		}
	}
	f.Fuzz(func(t *testing.T, kind uint8, text, value string) {
		const tell = "Zq9"
		got, fault := rendered(dialects[int(kind)%len(dialects)].file, text, value+tell)
		if hasMarker(got) && !hasMarker(value) || strings.Contains(fault, tell) && !strings.Contains(text, tell) {
			t.Errorf("%q with %q is %q, with the fault %q", text, value, got, fault)
		}
	})
}
