package render

import (
	"encoding/json"
	"encoding/xml"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dotenv"
)

// rendered fills one value into all references. It returns the text, or else the first fault.
func rendered(name, text, value string) (out, fault string) {
	var filled []byte
	t, faults := Parse([]byte(text), name)
	if t != nil {
		filled, faults = t.Render(func(dotenv.Ref) (dsv.Secret, bool) { return dsv.SecretOf([]byte(value)), true })
	}
	if len(faults) > 0 {
		return "", faults[0].Detail
	}
	return string(filled), ""
}

func TestFilled(t *testing.T) {
	for _, c := range []struct{ name, text, value, want string }{
		{"nginx.conf", "set $a \"Bearer secret(A)\";\r\n", "a+b/c==", "set $a \"Bearer a+b/c==\";\r\n"},
		{"nginx.conf", "server secret(A);", "db:5432", "server db:5432;"},
		{"a.conf", `# it's "secret(A)"`, "a b;#!", `# it's "a b;#!"`},
		{"a.conf", "Basic secret(A | b64)", "??>", "Basic Pz8+"},
		{"a.conf", "pg://u:secret(A | urlencode)@h", "p@ s", "pg://u:p%40%20s@h"},
		{"a.conf", `get_secret(A) enc(A) secret\(s) secret\\( secret(A)`, "x", `get_secret(A) enc(A) secret(s) secret\( x`},
		{"my.cnf", "password=secret(A | json)", "a #b", `password="a #b"`},
		{"a.yaml", "a: secret(A)", "10.0.0.1", "a: 10.0.0.1"},
		{"a.pem", "secret(A | raw)", "secret(B)\n", "secret(B)\n"},
		{"a.json", `{"port": secret(A)}`, "5432", `{"port": 5432}`},
		{"a.toml", "[db]\npw = secret(A | json)", `a"b`, "[db]\npw = \"a\\\"b\""},
		{"a.yaml", "a: secret(A)\nb: secret(A)secret(A)", "54", "a: 54\nb: 5454"},
		{"a.yaml", "a: |\n  [secret(A | json)]\n  b: secret(A | yaml)", "\n", "a: |\n  [\"\\n\"]\n  b: \"\\n\""},
	} {
		if got, fault := rendered(c.name, c.text, c.value); got != c.want {
			t.Errorf("%q with %q is %q, want %q: %s", c.text, c.value, got, c.want, fault)
		}
	}
}

func TestRefused(t *testing.T) {
	for _, c := range []struct{ name, text, value, want string }{
		{"nginx.conf", "a secret(A);", "x; b y", "break out"},
		{"nginx.conf", `a "secret(A)";`, "$host", "break out"},
		{"nginx.conf", `a "b"secret(A)"c";`, "x;y", "break out"},
		{"nginx.conf", "a secret(A) b;", "", "is empty"},
		{"a.conf", "pg://u:secret(A)@h", "x@other/", "break out"},
		{"a.conf", "h://h/?k=secret(A)", "a+b", "break out"},
		{"a.conf", "h://h/secret(A | b64)", "x", "joined to other text"},
		{"a.conf", "{{ secret(A) }}", "x", "write the reference alone"},
		{"a.conf", "secret(A | file)", "x", "only under dsvctl run"},
		{"a.conf", "secret(A | toml)", "x", "one of | json"},
		{"a.json", `{"a": "secret(A | json)"}`, "x", "adds its own"},
		{"a.json", `{"a": secret(A)}`, "x", "JSON would read"},
		{"a.json", `{"a": secret(A | json)}`, "\xff", "cannot hold"},
		{"a.yaml.dsv", "a: secret(A)", "0123", "YAML would read"},
		{"a.yaml", "a: secret(A)", "0x" + strings.Repeat("ab", 32), "YAML would read"},
		{"a.yaml", "a: secret(A)", "+1:30.5", "YAML would read"},
		{"a.yaml", "a: secret(A)", "1.5e+999", "YAML would read"},
		{"my.cnf.dsv", "password=secret(A | json)", "a&b", "cannot quote for INI"},
		{"a.ini", "password=secret(A | sh)", "it's", "cannot quote for INI"},
		{"nginx.conf", "set $a secret(A | json);", "a$host", "cannot quote for INI or nginx"},
		{"a.yaml", "a: secret(A)", "no", "YAML would read"},
		{"a.yaml", "a: x secret(A | yaml)", "y #z", "YAML would read"},
		{"a.xml", "<a><![CDATA[secret(A | xml)]]></a>", "&", "XML would read"},
		{"a.xml", "<a>secret(A | xml)</a>", "\x01", "cannot hold"},
		{"a", "# A=secret(A | sh)", "x\ny", "end that comment"},
		{"a", "cat <<E\nsecret(A | sh)\nE\n", "$(y)", "a shell would read"},
		{"a", "A='\nsecret(A | sh)\n'", "x;y", "a shell would read"},
		{"a.sh", "A=secret(A | json)", "$(y)", "a shell would read"},
	} {
		if got, fault := rendered(c.name, c.text, c.value); !strings.Contains(fault, c.want) {
			t.Errorf("%q with %q is %q, with the fault %q; want %q", c.text, c.value, got, fault, c.want)
		}
	}
}

// TestReadersGetTheValue has parsers and a real shell read what each filter writes.
func TestReadersGetTheValue(t *testing.T) {
	readers := map[string]func([]byte, any) error{
		"secret(A | json)":       json.Unmarshal,
		"secret(A | yaml)":       yaml.Unmarshal,
		"<a>secret(A | xml)</a>": xml.Unmarshal,
		"printf %s secret(A | sh)": func(script []byte, into any) error {
			out, err := exec.Command("sh", "-c", string(script)).Output()
			*into.(*string) = string(out)
			return err
		},
	}
	for _, value := range []string{"", "null", "0123", ` '"\ `, "$HOME `true` $(true)", "a: b #c\n\td\n", "<&]]>", "é\u2028😀", "a\r\nb", "a\\\nb"} {
		for text, read := range readers {
			var got string
			out, fault := rendered("file", text, value)
			if err := read([]byte(out), &got); err != nil || fault != "" || got != value {
				t.Errorf("%s gives %q for %q: %s %v", text, got, value, fault, err)
			}
		}
	}
}
