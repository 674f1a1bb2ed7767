package secretfile

import (
	"bytes"
	"cmp"
	"slices"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/dotenv"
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

// Guard keeps what another tool has encrypted from being stored as if it were plaintext.
type Guard struct {
	Allow bool                             // store ciphertext anyway
	Note  func(format string, args ...any) // gets the warnings
}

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

// Fault returns why a value of a file must not be stored, or "" if it may be. It warns of a suspicious value.
func (g Guard) Fault(name string, value []byte) string {
	e := encryptionOf(name, value)
	switch {
	case e == nil || g.Allow:
		g.WarnOfPointer(name, value)
		return ""
	case e.generalPurpose:
		g.Warn(name, value)
		return ""
	}
	return "is encrypted by " + e.tool + ". Decrypt it first (" + e.decrypt + "), or give --allow-encrypted"
}

// ExplainFaults rewrites each fault that is about an encrypted value, to name the encryption as its cause.
func (g Guard) ExplainFaults(file *dotenv.File, faults []dsv.Fault) []dsv.Fault {
	values := file.PlainValues()
	for i, f := range faults {
		faults[i].Detail = cmp.Or(g.Fault(f.Name, values[f.Name]), f.Detail)
	}
	return faults
}

// Warn warns if a value that is to be stored is encrypted, or only a reference into another vault.
func (g Guard) Warn(name string, value []byte) {
	g.WarnOfPointer(name, value)
	if e := encryptionOf(name, value); e != nil && !g.Allow {
		g.Note("warning: the value of %s is encrypted by %s, and is taken as it is. For the plaintext, run %s first",
			name, e.tool, e.decrypt)
	}
}
