package secretfile

import (
	"bytes"
	"cmp"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// encryptionOf returns the format of the ciphertext in a value or a file, or nil if there is none. name is that of
// the secret, or "". Comments do not count.
func encryptionOf(name string, b []byte) *encryption {
	b = textfile.Decode(b)
	for _, e := range encryptions {
		if e.isFile(b) || e.hasValueIn(name, b) {
			return e
		}
	}
	return nil
}

func (e *encryption) isFile(text []byte) bool {
	return e.file != nil && bytes.Contains(text, []byte(e.mark)) && e.file().Match(text)
}

func (e *encryption) hasValueIn(name string, text []byte) bool {
	mark := []byte(e.mark)
	if e.value == nil || !bytes.Contains(text, mark) || e.name != nil && !e.name().MatchString(name) {
		return false
	}
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line = bytes.TrimSpace(line)
		if !bytes.HasPrefix(line, []byte("#")) && bytes.Contains(line, mark) && e.value().Match(line) {
			return true
		}
	}
	return false
}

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

// CheckFile refuses a file of names and values that is encrypted as a whole. A sops file counts as such, whichever
// values are chosen: its metadata would be taken for secrets, and a change in place would break its checksum.
func (g Guard) CheckFile(name string, text []byte) error {
	text = textfile.Decode(text)
	if !g.Allow && sops.hasValueIn("", text) {
		return sops.refusal(name)
	}
	for _, e := range encryptions {
		if e.isFile(text) || e.beginsAsValue(text) {
			return e.refusal(name)
		}
	}
	return nil
}

// beginsAsValue reports whether a file has ciphertext where its first name should be.
func (e *encryption) beginsAsValue(text []byte) bool {
	head := bytes.TrimSpace(text[:min(len(text), maxPath)])
	if e.value == nil || e.name != nil || !bytes.Contains(head, []byte(e.mark)) {
		return false
	}
	found := e.value().FindIndex(head)
	return found != nil && found[0] == 0
}

// ExplainUnreadable returns the error for a file of names and values that could not be parsed:
// that it is encrypted, if it is, and else parseErr.
func ExplainUnreadable(name string, text []byte, parseErr error) error {
	if e := encryptionOf("", text); e != nil {
		return e.refusal(name)
	}
	if !utf8.Valid(text) && slices.Contains(pgpSessionKeyTags, text[0]) {
		return binaryPGP.refusal(name)
	}
	return parseErr
}

func (e *encryption) refusal(name string) error {
	return dsv.Invalid("", name+" is encrypted by "+e.tool+", so nothing was stored. Decrypt it first: "+e.decrypt)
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
	describe := func(e *encryption) string {
		return "is encrypted by " + e.tool + ". Decrypt it first (" + e.decrypt + ")"
	}
	if e := encryptionOf(name, value); e != nil {
		return describe(e)
	}
	for _, part := range match.Parts(dsv.SecretOf(textfile.Decode(value))) {
		var subject string
		if part.Field != "" {
			subject = "has a field that "
			if e := encryptionOf("", part.Text.Reveal()); e != nil {
				return subject + describe(e)
			}
		}
		if vault := vaultOf(part.Text.Reveal()); vault != "" {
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
