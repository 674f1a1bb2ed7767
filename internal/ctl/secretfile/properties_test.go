package secretfile

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

func TestPropertiesAreReadAsJavaReadsThem(t *testing.T) {
	for text, want := range map[string]string{
		"#c\\\n!c\n a = b\\:c\\=\\= \n":         `a="b:c== "`,
		"a:b\nc d\ne\t : = f\ng":                `a="b" c="d" e="= f" g=""`,
		"a=one \\\n   two\\\\\nb=\\\n#c\\":      `a="one two\\" b="#c"`,
		`a\ b\=c=\t\u00e4\uD83D\uDD11\q"x" # y`: `a%20b%3Dc="\tä🔑q\"x\" # y"`,
		"a=\xe4\rb[0]=1\r":                      `a="ä" b%5B0%5D="1"`,
		"a=1\nb=2\na=3":                         `b="2" a="3"`,
		"a=1\n#---\nspring.profile=test\na=3\n": `a="1" spring.profile="test" a="3"`,
	} {
		content, err := Read([]byte(text), Properties)
		var got []string
		for _, f := range content.Fields {
			got = append(got, fmt.Sprintf("%s=%q", strings.Join(f.Path, "/"), f.Value))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q has %s, want %s: %v", text, got, want, err)
		}
	}
}

// FuzzValuesComeBack writes any text as a value of each format that this package parses by itself.
func FuzzValuesComeBack(f *testing.F) {
	for _, value := range []string{"x", " a#b;c\\", "\"'\\n\n\t", "=🔑,\"", "\\u0041"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if !utf8.ValidString(value) || strings.ContainsAny(value, "\x00\r") {
			return
		}
		var java strings.Builder
		for _, unit := range utf16.Encode([]rune(value)) {
			fmt.Fprintf(&java, "\\u%04x\\\n  ", unit)
		}
		for format, text := range map[Format]string{
			Properties: "a=" + java.String(),
			MySQL:      "[client]\na = \"" + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(value) + "\" # c\n",
			CSV:        "name,value\na,\"" + strings.ReplaceAll(value, `"`, `""`) + "\"\n",
		} {
			content, err := Read([]byte(text), format)
			if err != nil || len(content.Fields) != 1 || content.Fields[0].Value != value {
				t.Errorf("%q as %s gives %+v, %v", text, format, content.Fields, err)
			}
		}
	})
}

// FuzzRead reads any text in each format. Every field has a name, and every field and error a line of the text.
func FuzzRead(f *testing.F) {
	for _, c := range samples {
		f.Add(c.text)
	}
	f.Add("a\\ b:\\u00e4\\\n c")
	f.Fuzz(func(t *testing.T, text string) {
		lines := 2 + strings.Count(text, "\n") + strings.Count(text, "\r")
		_, _ = Detect("-", []byte(text))
		for _, format := range []Format{JSON, TOML, INI, CSV, Properties, MySQL} {
			content, err := Read([]byte(text), format)
			if e, located := err.(*Error); err != nil && (!located || e.Line < 1 || e.Line > lines) {
				t.Errorf("%q as %s: %v", text, format, err)
			}
			for _, field := range content.Fields {
				if len(field.Path) == 0 || field.Line < 1 || field.Line > lines {
					t.Errorf("%q as %s has %+v", text, format, field)
				}
			}
		}
	})
}
