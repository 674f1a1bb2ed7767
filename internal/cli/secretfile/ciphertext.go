package secretfile

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/dotenv"
)

// encryption is a format in which another tool keeps secrets.
type encryption struct {
	tool    string
	decrypt string // the command that gives the plaintext

	file  *regexp.Regexp // matches the beginning of a file that is encrypted as a whole
	value *regexp.Regexp // matches an encrypted value, alone or in a line of a file

	// Messages and backups in this format are also secrets in their own right. Such a
	// value is stored with a warning; only a file of names and values is refused.
	generalPurpose bool
}

// sops encrypts a checksum into every file, so its pattern also finds files with few or no encrypted values.
var sops = &encryption{tool: "sops", decrypt: "sops -d FILE", value: regexp.MustCompile(`ENC\[\s*AES256_GCM\W+data\s*:`)}

var encryptions = []*encryption{
	sops,
	{tool: "dotenvx", decrypt: "dotenvx decrypt -f FILE",
		value: regexp.MustCompile(`(?:^|[=:])\s*["'` + "`" + `]?encrypted:[A-Za-z0-9+/]{40}`)},
	{tool: "Ansible Vault", decrypt: "ansible-vault decrypt FILE",
		value: regexp.MustCompile(`\$ANSIBLE_VAULT;\d\.\d;`)},
	{tool: "eyaml", decrypt: "eyaml decrypt -e FILE", value: regexp.MustCompile(`ENC\[(?:PKCS7|GPG),\s*[A-Za-z0-9+/]`)},
	{tool: "ejson", decrypt: "ejson decrypt FILE", value: regexp.MustCompile(`EJ\[1:[A-Za-z0-9+/]{43}=:`)},
	{tool: "git-crypt", decrypt: "git-crypt unlock", file: regexp.MustCompile(`^\x00GITCRYPT\x00`)},
	{tool: "age", decrypt: "age -d -i KEY FILE", generalPurpose: true,
		file: regexp.MustCompile(`^\s*(?:age-encryption\.org/v1|-----BEGIN AGE ENCRYPTED FILE-----)`)},
	{tool: "PGP", decrypt: "gpg -d FILE", generalPurpose: true,
		file: regexp.MustCompile(`^\s*-----BEGIN PGP MESSAGE-----`)},
	{tool: "OpenSSL", decrypt: "openssl enc -d", generalPurpose: true,
		file: regexp.MustCompile(`^\s*(?:Salted__|U2FsdGVkX1)`)},
}

// binaryPGP has no magic number, so it is only assumed of a file that had to be text.
var binaryPGP = &encryption{tool: "PGP", decrypt: "gpg -d FILE"}

// pgpSessionKeyTags are the first bytes of the packets with which an encrypted message begins (RFC 9580, 4.2).
var pgpSessionKeyTags = []byte{0x84, 0x85, 0x8c, 0xc1, 0xc3}

// encryptionOf returns the format of the ciphertext in a value or a file, or nil if there is none.
// Comments do not count.
func encryptionOf(b []byte) *encryption {
	b = textfile.Decode(b)
	for _, e := range encryptions {
		if e.file != nil && e.file.Match(b) || e.hasValueIn(b) {
			return e
		}
	}
	return nil
}

func (e *encryption) hasValueIn(text []byte) bool {
	if e.value == nil {
		return false
	}
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line = bytes.TrimSpace(line)
		if !bytes.HasPrefix(line, []byte("#")) && e.value.Match(line) {
			return true
		}
	}
	return false
}

// Guard keeps what another tool has encrypted from being stored as if it were plaintext.
type Guard struct {
	Allow bool                             // ciphertext is meant
	Note  func(format string, list ...any) // gets the warnings
}

// CheckFile refuses a file of names and values that is encrypted as a whole. A file of sops
// counts as that whichever values are chosen: its metadata would be taken for secrets, and a change
// in place would break its checksum.
func (g Guard) CheckFile(name string, text []byte) error {
	e := encryptionOf(text)
	switch {
	case e == sops && !g.Allow:
		return e.refusal(name)
	case e != nil && e.file != nil:
		return e.refusal(name)
	}
	return nil
}

// ExplainUnreadable returns the error for a file of names and values that could not be parsed:
// that it is encrypted, if it is, and else parseErr.
func ExplainUnreadable(name string, text []byte, parseErr error) error {
	if e := encryptionOf(text); e != nil {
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
	e := encryptionOf(value)
	switch {
	case e == nil || g.Allow:
		return ""
	case e.generalPurpose:
		g.Warn(name, value)
		return ""
	}
	return "is encrypted by " + e.tool + ". Decrypt it first (" + e.decrypt + "), or give --allow-encrypted"
}

// Blame names the encryption as the cause of each fault that is about an encrypted value.
func (g Guard) Blame(file *dotenv.File, faults []dsv.Fault) []dsv.Fault {
	values := file.PlainValues()
	for i, f := range faults {
		faults[i].Detail = cmp.Or(g.Fault(f.Name, values[f.Name]), f.Detail)
	}
	return faults
}

// Warn warns if a value that is to be stored is encrypted.
func (g Guard) Warn(name string, value []byte) {
	if e := encryptionOf(value); e != nil && !g.Allow {
		g.Note("warning: the value of %s is encrypted by %s, and is taken as it is. For the plaintext, run %s first",
			name, e.tool, e.decrypt)
	}
}
