package dotenv

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"
)

// TestScriptsAreReadBack: PowerShell and the runners of GitHub are not here. These readers
// follow their documented rules.
func TestScriptsAreReadBack(t *testing.T) {
	for dialect, read := range map[string]func([]byte) ([]entry, bool){"powershell": powershellLayout.read, "github": readGitHub, "fish": fishLayout.read} {
		r := renderAll(t, dialect, nasty(), contexts[:1])
		if len(r.want) < 800 {
			t.Errorf("%s: only %d values are written", dialect, len(r.want))
		}
		all, ok := read(r.text)
		if !ok {
			t.Fatalf("%s cannot be read", dialect)
		}
		got := map[string]string{}
		for _, e := range all {
			got[e.name] = string(e.value)
		}
		compare(t, dialect, r.want, got)
	}
}

func (s *script) read(text []byte) (all []entry, ok bool) {
	text = bytes.TrimPrefix(text, []byte(bom))
	for len(text) > 0 {
		rest, head := bytes.CutPrefix(text, []byte(s.head))
		name, rest, equals := bytes.Cut(rest, []byte(s.equals))
		e := entry{name: string(name)}
		e.value = []byte{}
		for {
			r, n := utf8.DecodeRune(rest)
			next, m := utf8.DecodeRune(rest[n:])
			escaped := strings.ContainsRune(s.quotes, next) && m > 0
			switch {
			case n == 0:
				return all, false
			case s.escape == "" && strings.ContainsRune(s.quotes, r) && escaped: // the first of two counts
				e.value, rest = append(e.value, rest[:n]...), rest[n+m:]
				continue
			case s.escape != "" && string(r) == s.escape && escaped:
				e.value, rest = append(e.value, rest[n:n+m]...), rest[n+m:]
				continue
			case strings.ContainsRune(s.quotes, r) && string(r) != s.escape:
				rest = rest[n:]
			default:
				e.value, rest = append(e.value, rest[:n]...), rest[n:]
				continue
			}
			break
		}
		rest, end := bytes.CutPrefix(rest, []byte{'\n'})
		if !head || !equals || !end {
			return all, false
		}
		all, text = append(all, e), rest
	}
	return all, true
}

func readGitHub(text []byte) (all []entry, ok bool) {
	for len(text) > 0 {
		line, rest, _ := bytes.Cut(text, []byte{'\n'})
		name, end, ok := bytes.Cut(line, []byte("<<"))
		value, rest, found := bytes.Cut(rest, append(append([]byte{'\n'}, end...), '\n'))
		if !ok || !found {
			return all, false
		}
		all, text = append(all, entry{name: string(name), parsedValue: parsedValue{value: bytes.Clone(value)}}), rest
	}
	return all, true
}

// A value cannot end itself in the file of GitHub, and go on as other variables.
func TestGitHubEndIsNotInTheValue(t *testing.T) {
	const value = "a\nDSV_END\nDSV_END_\nEVIL=1"
	out := string(render(t, parse(t, []byte("A=secret(S)")), secrets("S", value), "github"))
	end, _, _ := strings.Cut(strings.TrimPrefix(out, "A<<"), "\n")
	if strings.Contains(value, end) || out != "A<<"+end+"\n"+value+"\n"+end+"\n" {
		t.Error(out)
	}
}
