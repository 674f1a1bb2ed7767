package yamlfile

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"
)

type inner struct {
	Name string        `yaml:"name"`
	TTL  time.Duration `yaml:"ttl"`
}

type sample struct {
	Inner  inner            `yaml:",inline"`
	Count  int              `yaml:"count"`
	Port   *uint16          `yaml:"port"`
	Share  float64          `yaml:"share"`
	On     bool             `yaml:"on"`
	At     time.Time        `yaml:"at"`
	List   []string         `yaml:"list"`
	ByName map[string]inner `yaml:"by_name"`
}

const sampleText = `%YAML 1.2
---
name: 1.10
ttl: 1d
count: 010
port: "8200"
share: .5
on: yes
at: 2026-01-05 10:00:00Z
list: [a, true]
by_name:
  a: &a {name: x, ttl: 2 weeks}
  b: {<<: *a, name: y}
---
`

func TestDecode(t *testing.T) {
	var got sample
	var d Decoder
	if err := d.Unmarshal([]byte(sampleText), &got); err != nil {
		t.Fatal(err)
	}
	want := sample{
		Inner: inner{"1.10", 24 * time.Hour}, Count: 10, Port: new(uint16(8200)), Share: 0.5, On: true, At: got.At,
		List: []string{"a", "true"}, ByName: map[string]inner{"a": {"x", 336 * time.Hour}, "b": {"y", 336 * time.Hour}},
	}
	if !reflect.DeepEqual(got, want) || got.At.Unix() != 1767607200 || d.Lines["by_name.b.name"] != 13 {
		t.Errorf("got %+v with the lines %v", got, d.Lines)
	}
	lenient := Decoder{SkipNull: true, SkipUnknown: true}
	if err := lenient.Unmarshal([]byte("name:\nother: 1\ncount: 2\n"), &got); err != nil || got.Count != 2 || got.Inner.Name != "1.10" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestTextsSurviveMarshal(t *testing.T) {
	type word string
	want := []word{"<<", "", "no", "010", "~", " a\nb", "\ta\nb", "\n a", "a \nb\n\n", "a\r\n", "\x7f\u0085", "\xff", word(strings.Repeat("long line ", 20) + "end")}
	text, err := Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	var got []word
	if err := new(Decoder).Unmarshal(append(text, "- <<\n"...), &got); err != nil || !slices.Equal(got, append(want, "<<")) {
		t.Errorf("%s gives %q, %v", text, got, err)
	}
	if !strings.Contains(string(text), string(want[len(want)-1])) {
		t.Errorf("a long line is folded: %s", text)
	}
}

func aliasBomb() string {
	text := "a0: &a0 [x, x]\n"
	for i := range 80 {
		text += fmt.Sprintf("a%d: &a%d [*a%d, *a%d]\n", i+1, i+1, i, i)
	}
	return text
}

var faults = map[string]string{
	"name: a\ncount: hunter2\n":   "line 2: count: must be a whole number",
	"port: 70000":                 "line 1: port: must be a whole number from 0 to 65535",
	"\nttl: 30":                   "line 2: ttl: must be a duration with a unit",
	"on: hunter2":                 "line 1: on: must be true or false",
	"name: [hunter2]":             "line 1: name: must be text",
	"name:\n":                     "line 1: name: has no value",
	"list: hunter2":               "line 1: list: must be a list",
	"list:\n- a\n- b: c":          "line 3: list[1]: must be text",
	"name: a\nname: b":            "line 2: name: is given twice",
	"by_name:\n  a: {}\n  a: {}":  "line 3: by_name.a: is given twice",
	"by_name:\n  a:\n    tll: 1h": "line 3: by_name.a.tll: is not a known key: use name, ttl",
	"by_name: {{ hunter2 }}":      "line 1: by_name: has a key that is not text",
	"<<: hunter2":                 "line 1: <<: must name a block",
	"hunter2":                     "line 1: must be a block of keys",
	"name: a\n---\nname: b":       "line 3: a second YAML document",
	"name: a\ncount: 1\nlist: *hunter2\non: true\n": "line 3: an alias refers to an unknown anchor",
	"name: a\nlist:\n\t- b\n":                       "line 3: a tab is used",
	"count: 1\nname: \"hunter2\non: true\n\n\n":     "line 2: a quote is never closed",
	"name: 'hunter2\non: true\n":                    "line 1: a quote is never closed",
	"name:\u00a0hunter2\non: true\n":                "line 2: YAML needs ordinary spaces. Line 1 has a no-break space",
	"count: 1\nname: a: hunter2\non: true\n":        "line 2: the indentation is wrong, or a value with a colon",
	"list:\n  - a\n  - b\n c: d\n\n# e\non: true\n": "line 4: the indentation is wrong",
	"count: 1\nname:a\n\n# b\n\non: true\n":         "line 2: a name lacks its colon",
	"count: 1\nlist: [a, b\non: true\n":             "line 2: a comma or a closing bracket",
	"count: 1\n\nname: caf\xe9\non: true\n":         "line 3: the line is not in UTF-8",
	"count: 1\nname: a\x01\n":                       "line 2: the line has a control character",
	"count: 1\nname: 'a'#hunter2":                   "line 2: a # follows a closing quote",
	"count: 1\nname: \"\\xhunter2\"":                `line 2: a \ in double quotes`,
	"count: 1\nname: !!int hunter2":                 "line 2: name: must be text",
	"count: 1\nname: !hunter2! a":                   "line 2: the indentation is wrong, or a value that begins with a special",
	"count: 1\nlist: &a [*a]":                       "line 2: an alias is used inside",
	"\nlist: " + strings.Repeat("[", 20000):         "line 2: " + tooDeep,
	"\n\n" + strings.Repeat("- ", 1500):             "line 3: " + tooDeep,
	aliasBomb():                                     "aliases repeat too many values",
}

func TestFaultsHaveLineAndCause(t *testing.T) {
	for text, want := range faults {
		err := new(Decoder).Unmarshal([]byte(text), new(sample))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.60q gives %v, want %s", text, err, want)
		}
	}
}

func TestFaultsOfALongText(t *testing.T) {
	filler := strings.Repeat("- some value\n", 5000)
	for fault, want := range map[string]string{"- 'a\n": "a quote", "- a: b: c\n": "the indentation", "- *a\n": "an alias"} {
		_, err := Documents([]byte(filler + fault + filler))
		if err == nil || !strings.HasPrefix(err.Error(), "line 5001: "+want) {
			t.Errorf("%q gives %v", fault, err)
		}
	}
	var numbers []int
	err := new(Decoder).Unmarshal([]byte(filler), &numbers)
	if list, _ := errors.AsType[Errors](err); len(list) != maxFaults {
		t.Errorf("%d faults are reported", len(list))
	}
}

func TestDepthIsLimited(t *testing.T) {
	brackets := strings.Repeat("[", 2*maxDepth)
	for _, deep := range []string{"b: " + brackets, strings.Repeat("- ", 2*maxDepth), strings.Repeat("{b: ", 2*maxDepth)} {
		if _, err := Documents([]byte("a: |\n  it's\nc:\n  " + deep)); fmt.Sprint(err) != "line 4: "+tooDeep {
			t.Errorf("%.20q gives %v", deep, err)
		}
	}
	for _, text := range []string{"a: 'X'", "a: bX", "# X", "a: |\n\n  X", "a: \"b\n  X\"", "a: \"b\\\"\n  X\""} {
		if _, err := Documents([]byte(strings.Replace(text, "X", brackets, 1))); err != nil {
			t.Errorf("%q gives %v", text, err)
		}
	}
	for _, deep := range []string{strings.Repeat("[\n", 2*maxDepth) + strings.Repeat("]", 2*maxDepth), strings.Repeat("[\n", 20*maxDepth)} {
		if _, err := Documents([]byte(deep)); err == nil || !strings.Contains(err.Error(), tooDeep) {
			t.Errorf("a list a line gives %v", err)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	f.Add(sampleText)
	for text := range faults {
		f.Add(text[:min(len(text), 200)])
	}
	f.Fuzz(func(t *testing.T, text string) {
		var got, library sample
		err := new(Decoder).Unmarshal([]byte(text), &got)
		if e, ok := errors.AsType[*Error](err); ok && (e.Line < 1 || e.Line > len(text)+1) {
			t.Errorf("%q gives %v", text, err)
		}
		if err != nil || yaml.Unmarshal([]byte(text), &library) != nil || reflect.DeepEqual(library, sample{}) {
			return
		}
		if got.Inner != library.Inner || got.On != library.On || fmt.Sprint(got.List) != fmt.Sprint(library.List) {
			t.Errorf("%q gives %+v, and the library %+v", text, got, library)
		}
	})
}

func TestNoValueIsChanged(t *testing.T) {
	for _, text := range []string{"a: &k9$x Lm2\n", "a: &k9:x Lm2\n"} {
		if _, err := Document([]byte(text)); !strings.Contains(fmt.Sprint(err), "lacks quotes") || strings.Contains(err.Error(), "k9") {
			t.Errorf("%q gives %v", text, err)
		}
	}
	const document = "%YAML 1.2\n---\n'x\n%YAML 1.2'\n...\n"
	roots, err := Documents([]byte("# comment\n\n" + document + document))
	if err != nil || len(roots) != 2 || roots[0].Value != "x %YAML 1.2" || roots[1].Value != "x %YAML 1.2" {
		t.Errorf("got %v, %v", roots, err)
	}
}
