package run

import (
	"os"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Credentials reports whether a text has a credential of dsvctl in it.
type Credentials func(text string) bool

// Withhold keeps the variables that have a credential from all programs that are started from now on, except those
// that allow names. It returns their names. The variables of dsvctl itself stay, since no program inherits them.
func (in Credentials) Withhold(allow []string) []string {
	names := in.variablesOf(withoutDSVVariables(os.Environ()), allow)
	for _, name := range names {
		setOrUnset(name, "")
	}
	return names
}

// Check refuses inputs in which a variable has a credential, unless allow names it. After [Credentials.Withhold], such
// a variable comes from a .env file or a secret, and the program would miss it if it were dropped.
func (in Credentials) Check(s Inputs, allow []string) error {
	names := strings.Join(in.variablesOf(s.env, allow), ",")
	if names == "" {
		return nil
	}
	return dsv.Invalid("", "the program would get dsvctl's token in "+names+", and with it all of the token's rights: "+
		"if you intend this, give --allow "+names)
}

func (in Credentials) variablesOf(env, allow []string) (names []string) {
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		isAllowed := slices.ContainsFunc(allow, func(allowed string) bool { return foldName(allowed) == foldName(name) })
		if in(value) && !isAllowed {
			names = append(names, name)
		}
	}
	return names
}
