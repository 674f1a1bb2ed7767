package transfer

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

// dotenvCase is a case of testdata/dotenv.json. "hush" stands for a secret.
type dotenvCase struct {
	File   string
	Values map[string]string // nil if the file is refused
}

// importDotenv reads a text as dsvctl secret import --allow-empty reads a .env file.
func importDotenv(text string, notes io.Writer) (map[string]string, error) {
	note := notesTo(notes)
	in := Importer{Namespace: "a", Format: "env", AllowEmpty: true, Note: note}
	if err := in.ReadFile(".env", []byte(text)); err != nil {
		return nil, err
	}
	all, _, err := in.Result(".env")
	values := map[string]string{}
	for name, value := range all {
		values[name] = string(value.Reveal())
	}
	return values, err
}

func TestDotenvCases(t *testing.T) {
	text, err := os.ReadFile("testdata/dotenv.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []dotenvCase
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) == 0 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	for _, c := range cases {
		var said strings.Builder
		got, err := importDotenv(c.File, &said)
		switch {
		case (err != nil) != (c.Values == nil), !maps.Equal(got, c.Values):
			t.Errorf("%q gives %q, %v; want %q", c.File, got, err, c.Values)
		case err != nil:
			fmt.Fprint(&said, err, dsv.AsError(err).Faults)
		}
		if strings.Contains(said.String(), "hush") {
			t.Errorf("%q: a message has a value: %s", c.File, &said)
		}
	}
}
