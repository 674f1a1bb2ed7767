package console

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// readImportCases reads a file of the cases that dsvctl secret import is tested with.
func readImportCases[T any](t *testing.T, name string) (cases []T) {
	text, err := os.ReadFile("../ctl/transfer/testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) == 0 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	return cases
}

func TestDotenvIsReadAsAnImportReadsIt(t *testing.T) {
	type testCase struct {
		File   string
		Values map[string]string
	}
	for _, c := range readImportCases[testCase](t, "dotenv.json") {
		got, err := parseValues(t, "smart", c.File)
		isRefused := err != nil
		if isRefused != (c.Values == nil) || !maps.Equal(got, c.Values) || isRefused && strings.Contains(err.Error(), "hush") {
			t.Errorf("%q gives %q, %v; want %q", c.File, got, err, c.Values)
		}
	}
}

func parseValues(t *testing.T, format, text string) (map[string]string, error) {
	answer, err := Parse("file."+format, []byte(text))
	if err != nil {
		return nil, err
	}
	var parsed struct {
		Variables []struct {
			Key   string
			Value []byte
		}
	}
	if err := json.Unmarshal(answer, &parsed); err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for _, v := range parsed.Variables {
		values[v.Key] = string(v.Value)
	}
	return values, nil
}

func TestEachDownloadIsImported(t *testing.T) {
	texts := []string{`$2b$10$abc`, `a'b$c`, `a\\b`, `"quoted"`, "a #b", " padded ", "two\nlines", "it's `x`", `C:\new`, "0123", "é🔑\u0085"}
	for _, format := range []string{"smart", "compose", "docker", "node", "dotenv", "python", "systemd", "json", "yaml"} {
		dialect, _ := dotenv.ParseDialect(format)
		written := 0
		for _, text := range texts {
			file, faults := dialect.Export(map[string]dsv.Secret{"KEY": dsv.SecretOf([]byte(text))})
			if len(faults) > 0 {
				continue
			}
			written++
			if got, err := parseValues(t, format, string(file)); got["KEY"] != text {
				t.Errorf("%s: %q gives %q, %v", format, file, got, err)
			}
			if slices.Contains([]string{"smart", "json", "yaml"}, format) {
				continue
			}
			declared := "# dsv-format: " + format + "\n" + string(file)
			if got, err := parseValues(t, "smart", declared); got["KEY"] != text {
				t.Errorf("%q gives %q, %v", declared, got, err)
			}
		}
		if written < len(texts)-2 {
			t.Errorf("%s holds only %d values", format, written)
		}
	}
}

func TestAllBadLinesAreNamed(t *testing.T) {
	for _, c := range []struct{ format, text, want string }{
		{"smart", "A=1\nB=a#hush\nC: hush\nD=op://a/hush/c\nE=$hush\n\nhush\nF=${A}\nG=secret(hush)\nA=hush", "2 3 4 5 7 8 9 10"},
		{"smart", "{\n\"A\": [\"hush\"],\n\"B\": \"1\",\n\"B\": \"hush\",\n\"a b\": 1\n}", "2 4 5"},
		{"json", "{\n\"A\": hush}", "2"},
		{"json", "{\"A\": 1}\n{\"B\": \"hush\"}", "2"},
		{"yaml", "A: {b: hush}\nB: 1\nC: op://a/hush/c", "1 3"},
		{"smart", "\"A\": \"1\"\n\"B\": [hush]", "2"},
		{"compose", "A=$hush\nB=1\nC=${hush}", "1 3"},
	} {
		_, err := parseValues(t, c.format, c.text)
		message := fmt.Sprint(err)
		var lines []string
		for _, match := range regexp.MustCompile(`(?m)^Line (\d+)`).FindAllStringSubmatch(message, -1) {
			lines = append(lines, match[1])
		}
		if strings.Join(lines, " ") != c.want || strings.Contains(message, "hush") {
			t.Errorf("%q: %s", c.text, message)
		}
	}
}

func TestCiphertextIsRefused(t *testing.T) {
	for _, c := range readImportCases[struct{ Tool, Name, Text string }](t, "ciphertext.json") {
		files := []string{fmt.Sprintf("%s='%s'", c.Name, c.Text)}
		if c.Name == "" {
			files = []string{c.Text, "A=1\nB" + files[0]}
		}
		for _, file := range files {
			if _, err := Parse("file.smart", []byte(file)); err == nil || !strings.Contains(err.Error(), "encrypted by "+c.Tool) {
				t.Errorf("%q: %v", file, err)
			}
		}
	}
}

func TestTimesAndSelectors(t *testing.T) {
	const labels = `"labels": [{"tier": "1"}, {"tier": "2"}, {}]`
	for _, c := range []struct{ name, body, want string }{ // A case that wants nothing is refused.
		{"time", `{"text": "2040-07-01 12:00", "zone": "Europe/Berlin"}`, `{"time":"2040-07-01T10:00:00.000000Z"}`},
		{"time", `{"text": "2040-07-01 12:00 UTC", "zone": "Etc/Unknown"}`, `{"time":"2040-07-01T12:00:00.000000Z"}`},
		{"time", `{"text": "2040-07-01 12:00", "zone": "Etc/Unknown"}`, ""},
		{"time", `{"text": "2040-07-01 12:00"}`, ""},
		{"time", `{"text": "hush", "zone": "UTC"}`, ""},
		{"time", `hush`, ""},
		{"value", "DB\nhush", "{}"},
		{"value", "DB\nop://shop/hush/password", ""},
		{"value", "DB\n" + `{"password": "op://shop/hush/password"}`, ""},
		{"selector", `{"text": "tier!=1", ` + labels + `}`, `{"matches":[false,true,true]}`},
		{"selector", `{"text": "tier in (", ` + labels + `}`, `{"matches":[false,false,false]}`},
	} {
		got, err := Parse(c.name, []byte(c.body))
		if string(got) != c.want || err != nil && (dsv.KindOf(err) != dsv.KindInvalid || strings.Contains(err.Error(), "hush")) {
			t.Errorf("%s gives %s, %v", c.body, got, err)
		}
	}
}
