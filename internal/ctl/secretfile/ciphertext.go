package secretfile

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// Guard keeps another tool's ciphertext, or a reference into another vault, from being stored as if it were the secret.
type Guard struct {
	Allow   bool                             // store all values as they are
	Allowed []string                         // names or patterns of the values to store as they are
	Note    func(format string, args ...any) // gets the warnings
}

// Allows reports whether the user has said that the value of KEY or sub/namespace:KEY is meant as it is.
func (g Guard) Allows(name string) bool { return g.Allow || g.Names(name) }

// Names reports whether a pattern of Allowed matches a name or its key.
func (g Guard) Names(name string) bool {
	key := name[strings.LastIndexByte(name, ':')+1:]
	return slices.ContainsFunc(g.Allowed, func(pattern string) bool {
		isName, _ := path.Match(pattern, name) // A malformed pattern allows nothing.
		isKey, _ := path.Match(pattern, key)
		return isName || isKey
	})
}

// AllowAdvice ends a fault that [Guard.Allows] lifts.
const AllowAdvice = "If it is meant as it is, name it with --allow"

// CheckFile refuses a file of names and values that is encrypted as a whole.
func (g Guard) CheckFile(name string, text []byte) error {
	if g.Allow {
		return foreign.CheckWhole(name, text)
	}
	return foreign.CheckFile(name, text)
}

// Fault returns why a value of a file must not be stored, or "" if it may be.
func (g Guard) Fault(name string, value []byte) string {
	if detail := notTheSecret(name, value); detail != "" && !g.Allows(name) {
		return detail + ". " + AllowAdvice
	}
	return ""
}

// notTheSecret says why a value, or a field of it, stands for a secret and is not the secret itself. Otherwise it returns "".
func notTheSecret(name string, value []byte) string {
	if e := foreign.EncryptionOf(name, value); e != nil {
		return e.Describe()
	}
	for _, part := range match.Parts(dsv.SecretOf(textfile.Decode(value))) {
		var subject string
		if part.Field != "" {
			subject = "has a field that "
			if e := foreign.EncryptionOf("", part.Text.Reveal()); e != nil {
				return subject + e.Describe()
			}
		}
		if vault := foreign.VaultOf(part.Text.Reveal()); vault != "" {
			return subject + "is only a reference into " + vault + ", which DSV does not follow. Get the secret from there"
		}
	}
	return ""
}

// ExplainFaults rewrites each fault that is about ciphertext or a reference, to name that as its cause.
func (g Guard) ExplainFaults(file *dotenv.File, faults []dsv.Fault) []dsv.Fault {
	values := file.PlainValues()
	for i, f := range faults {
		faults[i].Detail = cmp.Or(g.Fault(f.Name, values[f.Name]), f.Detail)
	}
	return faults
}

// Warn warns if a value that the user has given by itself is encrypted, or only a reference into another vault.
func (g Guard) Warn(name string, value []byte) {
	if detail := notTheSecret(name, value); detail != "" && !g.Allows(name) {
		g.Note("warning: the value of %s is taken as it is, but %s", name, detail)
	}
}
