package console

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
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
		answer, err := Parse("dotenv", []byte(c.File))
		if err != nil {
			if c.Values != nil || strings.Contains(err.Error(), "hush") {
				t.Errorf("%q: %v", c.File, err)
			}
			continue
		}
		var parsed struct {
			Variables []struct {
				Key   string
				Value []byte
			}
		}
		err = json.Unmarshal(answer, &parsed)
		got := map[string]string{}
		for _, v := range parsed.Variables {
			got[v.Key] = string(v.Value)
		}
		if err != nil || c.Values == nil || !maps.Equal(got, c.Values) {
			t.Errorf("%q gives %q, %v; want %q", c.File, got, err, c.Values)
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
			if _, err := Parse("dotenv", []byte(file)); err == nil || !strings.Contains(err.Error(), "encrypted by "+c.Tool) {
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
