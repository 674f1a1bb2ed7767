// Package foreign recognizes texts that only stand for a secret which another tool keeps: that tool's ciphertext, and
// references into its vault.
package foreign

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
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

// beginsAsValue reports whether a file has ciphertext where its first name should be.
func (e *encryption) beginsAsValue(text []byte) bool {
	const maxHead = 1024
	head := bytes.TrimSpace(text[:min(len(text), maxHead)])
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

// describe says of a value that it has this encryption, and what to do.
func (e *encryption) describe() string {
	return "is encrypted by " + e.tool + ". Decrypt it first (" + e.decrypt + ")"
}
