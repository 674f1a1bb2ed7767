package render

import (
	"encoding/base64"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"
)

// spot is a place where a reference can stand. In text, REF is the reference. In want, VALUE is its value.
type spot struct{ text, want string }

// dialect is a kind of file, in which the key k has the value.
type dialect struct {
	file    string
	filters []string // that a template may have, besides none
	advice  string   // the filter that a refusal is to name, and that is right for this reader
	states  []spot

	// cannotHold reports whether a refusal that advises | b64 or another value is right.
	cannotHold func(value string) bool
}

func notUTF8(value string) bool { return !utf8.ValidString(value) }

func notALine(value string) bool { return strings.ContainsAny(value, "\r\n") }

func whole(texts ...string) (states []spot) {
	for _, text := range texts {
		states = append(states, spot{text, "VALUE"})
	}
	return states
}

var (
	yamlSpots = append(whole("k: REF", "k: REF # c\r\nz: 1\r\n", `k: "REF"`, "k: 'REF'", "{k: REF, z: 1}", "k: [REF]", "k:\n- REF\n", "é: é\nk: &a !!str REF",
		"z: &a REF\nk: *a", "k:\n  REF\n", "k: |-\n  REF\nz: 1", "k: >- # c\n    REF\n", "k: |2-\n  REF\n"),
		spot{"k:\n  - PW=REF # c\n", "PW=VALUE"}, spot{"k: [--pw=REF]", "--pw=VALUE"}, spot{`k: "a\t\"REF\" b"`, "a\t\"VALUE\" b"},
		spot{"k: 'it''s REF'", "it's VALUE"}, spot{"k: a\n  REF\n\n  b\n", "a VALUE\nb"}, spot{"k: \"a\n  REF\n  b\"", "a VALUE b"},
		spot{"k: REFREF", "VALUEVALUE"}, spot{"k: |\n  REF\n", "VALUE\n"}, spot{"k: |+\n  a\n   REF b\n\nz: 1", "a\n VALUE b\n\n"},
		spot{"k: >\r\n  a\r\n  REF\r\n", "a VALUE\n"})
	yamlDialect = dialect{"c.yaml", []string{"yaml"}, "text", yamlSpots, notUTF8}

	composeDialect = dialect{"stack.yml", []string{"yaml", "compose"}, "text", inService(
		spot{"environment:\n      k: REF", "VALUE"}, spot{"environment:\n      - k=REF", "VALUE"}, spot{`environment: ["k=REF"]`, "VALUE"},
		spot{"environment:\n      - 'k=a $$b REF'", "a $b VALUE"}, spot{"environment:\n      k: |\n        REF", "VALUE\n"},
		spot{"command: run --pw REF", "VALUE"}, spot{`command: run "--pw=REF"`, "--pw=VALUE"}, spot{"command: [run, REF]", "VALUE"},
		spot{"command: >-\n      run\n      -pREF", "-pVALUE"},
	), notUTF8}

	jsonDialect = dialect{"c.json", []string{"json"}, "text", append(whole(`{"k": REF}`, `{"k": "REF"}`, `{"z":1,"k":[REF]}`),
		spot{`{"k": "a\"\u00e9 REF\\"}`, "a\"é VALUE\\"}, spot{`{"k": "PW=REF"}`, "PW=VALUE"}), notUTF8}

	tomlDialect = dialect{"c.toml", []string{"toml"}, "text", append(whole("k = REF # c", `k = "REF"`, "k = 'REF'\r\n", "k = [\n REF, # c\n]",
		`k = """REF"""`, "k = '''\nREF'''", "k = \"\"\"\\\n  REF\"\"\""), spot{`k = 'C:\a REF'`, `C:\a VALUE`}, spot{`k = "a\tREF b"`, "a\tVALUE b"}), notUTF8}

	xmlSpots = append(whole("<a><k>REF</k></a>", `<a k="REF"/>`, "<a k='REF'/>", "<a k=REF />", "<a><k><![CDATA[REF]]></k></a>"),
		spot{"<a><k>a &amp; REF</k></a>", "a & VALUE"}, spot{"<a><k><![CDATA[<]]REF>]]></k></a>", "<]]VALUE>"}, spot{`<a k="a;b=REF;"/>`, "a;b=VALUE;"})
	notXML = func(value string) bool {
		return notUTF8(value) || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && !strings.ContainsRune("\t\r\n", r) })
	}
	xmlDialect      = dialect{"c.xml", []string{"xml"}, "text", xmlSpots, notXML}
	latinXMLDialect = dialect{"c", []string{"xml"}, "text", append(behind("<?xml version='1.0' encoding='ISO-8859-1'?><!-- \xe9 -->", xmlSpots),
		behind(`<?xml version="1.0" encoding="US-ASCII"?>`, xmlSpots[:5])...), notXML}

	propertiesDialect = dialect{"c.properties", []string{"properties"}, "text", append(whole("k=REF", "k : REF\r\nz=1", "k REF", "# \\\nk=\\\n   REF\n"),
		spot{`k=a\tb="REF";`, "a\tb=\"VALUE\";"}, spot{"k=a,\\\n  REF", "a,VALUE"}), notUTF8}

	shellDialect = dialect{"c.sh", []string{"sh"}, "text", append(whole(`k=REF`, `k="REF"`, `k='REF' # c`, `export k=REF`, `unset z; k=${z:-REF}`,
		`set -- REF; k=$1`, "f() { k=$1; }\nf \"REF\""),
		spot{`k=a"b REF"'c'`, "ab VALUEc"}, spot{`k=--pw=REF`, "--pw=VALUE"}, spot{`k="$(printf %s. "REF")"`, "VALUE."}, spot{"k='a\nREF\nb'", "a\nVALUE\nb"},
		spot{`k=$(sh -c 'printf %s. REF')`, "VALUE."}, spot{"k=$(cat <<END\n\\$a REF.\nEND\n)", "$a VALUE."}, spot{"k=$(cat <<'END'\n$a REF.\nEND\n)", "$a VALUE."},
	), func(string) bool { return false }}

	iniSpots            = append(whole("[s]\nk=REF\n", "[s]\r\nk = REF\r\n[z]\r\nz = 1\r\n"), spot{"[s]\nk = a-REF-b\n", "a-VALUE-b"})
	quotedINISpots      = append(whole("[s]\nk = \"REF\"\n", "[s]\nk = REF ; c\n"), iniSpots...)
	mysqlDialect        = dialect{"my.cnf", []string{"mysql", "json"}, "text", append(whole("[s]\nk='REF' # c\n", "[s]\nk=\"REF\"\n"), iniSpots...), nil}
	phpDialect          = dialect{"php.ini", []string{"php", "json"}, "text", append(whole("[s]\nk='REF'\n"), quotedINISpots...), notALine}
	gitDialect          = dialect{".gitconfig", []string{"git"}, "text", quotedINISpots, notALine}
	goINIDialect        = dialect{"c.ini", nil, "goini", iniSpots, func(v string) bool { return notALine(v) || strings.ContainsAny(v, "%$") }}
	configParserDialect = dialect{"c.ini", nil, "configparser", iniSpots, func(v string) bool { return !isOneLine(v) || strings.TrimSpace(v) != v }}
)

func inService(states ...spot) []spot { return behind("services:\n  s:\n    image: i\n    ", states) }

func behind(prefix string, states []spot) (out []spot) {
	for _, s := range states {
		out = append(out, spot{prefix + s.text + "\n", s.want})
	}
	return out
}

const ordinary = "p@ss!w0rd"

var pieces = strings.Split("a|Z|0|7|_|-|.| |  |\t|\n|\r|\r\n|'|\"|`|\\|\\n|\\\n|$|$$|$HOME|${a}|$(a)|%|%(a)s|#| #|;|:|: |=|,|&|&amp;|<|>|]]>|]|[|{|}|(|)|*|?|!|~|@|^|/|+|"+
	"'''|\"\"\"|---|é|§|東|😀|\u00a0|\u0085|\u2028|\ufeff|\x01|\x7f|\xff|no|null|true|0x1F|1e5|010|2024-01-02|1:30|<<|E_ALL", "|")

// randomValues returns the same values in each run: some chosen ones, and then random sequences of pieces.
func randomValues(count int) []string {
	values := []string{ordinary, "", "a|b", "grün§7", "0123", "5432"}
	if count > len(pieces) {
		values = append(values, pieces...)
	}
	r := rand.New(rand.NewPCG(1, uint64(count)))
	for range count {
		var value string
		for range 1 + r.IntN(5) {
			value += pieces[r.IntN(len(pieces))]
		}
		values = append(values, value)
	}
	return values
}

// sample is a rendered file, and what its reader has to get.
type sample struct{ template, value, text, want string }

// samples renders each value at each spot with each filter. After a refusal it does as that advises.
func (d dialect) samples(t *testing.T, values []string) (all []sample) {
	seen := map[string]bool{}
	for _, s := range d.states {
		for _, filter := range append([]string{""}, d.filters...) {
			for _, value := range values {
				if got, ok := d.follow(t, s, filter, value); ok && !seen[got.text+got.want] {
					seen[got.text+got.want] = true
					all = append(all, got)
				}
			}
		}
	}
	return all
}

func (d dialect) follow(t *testing.T, s spot, filter, value string) (_ sample, ok bool) {
	reference := "secret(A)"
	if filter != "" {
		reference = "secret(A | " + filter + ")"
	}
	// A letter before it would make the reference text.
	template := strings.NewReplacer("pREF", "p''"+reference, "REF", reference).Replace(s.text)
	text, fault := rendered(d.file, template, value)
	advises := func(filter string) bool { return strings.Contains(fault, "| "+filter) }
	switch {
	case fault == "":
		return sample{template, value, text, strings.ReplaceAll(s.want, "VALUE", value)}, true
	case value == ordinary && filter == "" && s.want == "VALUE":
		t.Errorf("%q is refused for %s: %s", template, ordinary, fault)
	case filter != d.advice && filter != "b64" && advises(d.advice):
		return d.follow(t, s, d.advice, value)
	case filter != "b64" && advises("b64") && (notUTF8(value) || d.cannotHold != nil && d.cannotHold(value)):
		if s.want != "VALUE" {
			return sample{}, false
		}
		got, ok := d.follow(t, s, "b64", value)
		got.want = base64.StdEncoding.EncodeToString([]byte(value))
		return got, ok
	default:
		t.Errorf("%q with %q has no way on: %s", template, value, fault)
	}
	return sample{}, false
}

// check has a reader read the samples of a dialect. It returns the value of k in each text.
func (d dialect) check(t *testing.T, count int, read func(t *testing.T, texts []string) []string) {
	samples := d.samples(t, randomValues(count))
	var texts []string
	for _, s := range samples {
		texts = append(texts, s.text)
	}
	got := read(t, texts)
	if len(got) != len(samples) {
		t.Fatalf("read %d of %d files", len(got), len(samples))
	}
	for i, s := range samples {
		if got[i] != s.want {
			t.Errorf("%q with %q is %q, and is read as %q", s.template, s.value, s.text, got[i])
		}
	}
	t.Logf("%d files", len(samples))
}
