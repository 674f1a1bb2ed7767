package run

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// maxVariableChars is what Windows takes for a value, in units of UTF-16.
const maxVariableChars = 32766

// foldName returns the canonical spelling of a variable's name. Windows ignores case.
func foldName(name string) string { return strings.ToUpper(name) }

// systemFaults lists the variables that a program would not get as they are.
func systemFaults(variables []dotenv.Variable) (faults []dsv.Fault) {
	const asFile = ": pass it as a file, with secret(NAME | file), or leave it out with --only"
	seen := map[string]dotenv.Variable{}
	for _, v := range variables {
		value := v.Value.Reveal()
		twin, hasTwin := seen[foldName(v.Name)]
		seen[foldName(v.Name)] = v
		fault := dsv.Fault{Name: v.Name, Code: dsv.CodeInvalid}
		switch {
		case hasTwin && !bytes.Equal(twin.Value.Reveal(), value):
			fault.Detail = "is the same variable as " + twin.Name + " on Windows, and has another value: choose one with --only"
		case !utf8.Valid(value):
			fault.Detail = "is not UTF-8 text, so Windows would change it" + asFile
		case len(utf16.Encode(bytes.Runes(value))) > maxVariableChars:
			fault.Detail = fmt.Sprintf("has more than the %d characters that Windows takes%s", maxVariableChars, asFile)
		default:
			continue
		}
		faults = append(faults, fault)
	}
	return faults
}
