package console

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

const (
	pastedName = "the text"

	// maxFaults is how many lines a refusal names.
	maxFaults = 200
)

// variable is a name with its value in a pasted file. Its line is 0 if that is unknown.
type variable struct {
	name  string
	value dsv.Secret
	line  int
}

// parseFile returns the variables of a file in its order. The format is one of those of a download. Like dsvctl secret
// import, it refuses ciphertext, pointers into another vault, and values on which programs disagree.
func parseFile(format string, text []byte) ([]byte, error) {
	if excess := new(dotenv.Size).Add(text).Excess(); excess != "" {
		return nil, dsv.Invalid("", pastedName+" has more than "+excess+": split it")
	}
	if err := (foreign.Guard{}).CheckFile(pastedName, text); err != nil {
		return nil, err
	}
	variables, faults := readFile(format, text)
	defer func() {
		for _, v := range variables {
			v.value.Wipe()
		}
	}()
	isUnreadable := len(faults) > 0
	puts, more := checkVariables(variables, foreign.Guard{}.Within(text))
	faults = append(faults, more...)
	if isUnreadable {
		return nil, foreign.ExplainUnreadable(pastedName, text, refusal(faults))
	}
	if len(faults) > 0 {
		return nil, refusal(faults)
	}

	// The values bypass encoding/json, whose buffers cannot be wiped.
	answer := []byte(`{"variables":`)
	return append(dsv.AppendList(answer, puts, func(put dsv.Op) dsv.Secret { return put.Value }), '}'), nil
}

func readFile(format string, text []byte) ([]variable, []dsv.Fault) {
	// No .env file begins as a download in JSON or YAML does.
	content := bytes.TrimSpace(textfile.Decode(text))
	if format == "smart" {
		format = cmp.Or(dotenv.DeclaredDialect(content), format)
	}
	switch {
	case format == "json", format == "smart" && bytes.HasPrefix(content, []byte("{")):
		return readJSON(textfile.Decode(text))
	case format == "yaml", format == "smart" && bytes.HasPrefix(content, []byte(`"`)):
		return readYAML(text)
	case format == "smart":
		return readDotenv(text)
	}
	return readDialect(format, text)
}

// checkVariables returns one put for each name, and a fault for each variable that cannot be a secret.
func checkVariables(variables []variable, guard foreign.Guard) (puts []dsv.Op, faults []dsv.Fault) {
	earlier := map[dsv.Key]dsv.Secret{}
	for _, v := range variables {
		key, err := dsv.ParseKey(v.name)
		before, isRepeated := earlier[key]
		switch detail := guard.Fault(v.name, v.value.Reveal()); {
		case err != nil: // It may be a part of a value, so it is not shown.
			faults = append(faults, dsv.Fault{Line: v.line, Name: "the name", Detail: "cannot be that of a secret"})
		case detail != "":
			faults = append(faults, dsv.Fault{Line: v.line, Name: v.name, Detail: detail})
		case !isRepeated:
			earlier[key] = v.value
			puts = append(puts, dsv.Op{Kind: dsv.OpPut, Key: key, Value: v.value})
		case !before.Equal(v.value):
			const detail = "was already assigned a different value: remove one of them"
			faults = append(faults, dsv.Fault{Line: v.line, Name: v.name, Detail: detail})
		}
	}
	return puts, faults
}

// refusal has one line of text for each fault.
func refusal(faults []dsv.Fault) error {
	slices.SortStableFunc(faults, func(a, b dsv.Fault) int { return cmp.Compare(a.Line, b.Line) })
	var lines []string
	for _, f := range faults[:min(len(faults), maxFaults)] {
		text := strings.TrimSpace(f.Name + " " + f.Detail)
		if f.Line > 0 {
			text = fmt.Sprintf("Line %d: %s", f.Line, text)
		}
		lines = append(lines, text)
	}
	if len(faults) > maxFaults {
		lines = append(lines, fmt.Sprintf("There are %d more faults.", len(faults)-maxFaults))
	}
	detail := strings.Join(lines, "\n")
	if strings.Contains(detail, " --") {
		detail += "\nThe flags are those of dsvctl secret import."
	}
	return dsv.Invalid("", detail)
}
