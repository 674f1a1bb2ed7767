package transfer

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/cli/migrate/vault"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/secretfile"
	"github.com/dsvault/dsv/internal/dotenv"
)

// Importer collects the secrets of one source, and the faults in them. Call one of the Read methods and then
// [Importer.Result], or else [Importer.Inspect].
type Importer struct {
	Namespace  string   // below which the secrets are to go
	Except     []string // names or patterns to leave out; one that matches nothing is a fault
	Format     string   // of a file: one of Formats, or "" to tell it by the content
	Literal    bool     // an ambiguous value is meant as it is written
	AllowEmpty bool
	Guard      secretfile.Guard
	Note       output.NoteFunc

	all        Secrets
	objects    map[string]Attributes // of those that have any
	matcher    *patterns             // The method except sets it.
	vault      *vault.Source         // that ReadVault has read, or nil
	mount      vault.Mount           // of the source, if that is Vault
	faults     []dsv.Fault
	hidesNames bool // the file's syntax can make a name of a part of a value, so messages have only lines
}

// Result returns what was read, with the attributes of those secrets that have any. It refuses a source with a fault
// or without a secret, and from names that in the error.
func (in *Importer) Result(from string) (Secrets, map[string]Attributes, error) {
	in.faults = append(in.faults, in.except().unmatched()...)
	switch {
	case len(in.faults) > 0:
		return nil, nil, dotenv.Refusal(from, in.faults)
	case len(in.all) == 0:
		return nil, nil, nothingToImport(from)
	}
	return in.all, in.objects, nil
}

func nothingToImport(from string) error {
	detail := output.InputName(from) + " has no secret to import"
	if strings.HasPrefix(from, "vault:") {
		detail += "; a path in Vault is written as for vault kv get, without data/"
	}
	return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, detail)
}

// shownName is what a message calls a name of the file.
func (in *Importer) shownName(name string) string {
	if in.hidesNames {
		return "a field"
	}
	return name
}

// fault notes one, on a line of the file or on line 0.
func (in *Importer) fault(line int, name, detail string) {
	if line > 0 {
		name = in.shownName(name)
	}
	in.faults = append(in.faults, dsv.Fault{Line: line, Name: name, Code: dsv.CodeInvalid, Detail: detail})
}

// except returns the matcher for Except, which is the same for the whole import.
func (in *Importer) except() *patterns {
	if in.matcher == nil {
		in.matcher = &patterns{list: in.Except, target: in.Namespace}
	}
	return in.matcher
}

const tooLarge = "is larger than 1 MiB, the limit for a secret: split it, or leave it out with --except"

func (in *Importer) add(line int, name string, value []byte) {
	_, twice := in.all[name]
	switch _, err := Under(in.Namespace, name); {
	case err != nil:
		in.fault(line, name, "cannot be stored: "+err.Error())
	case twice:
		in.fault(line, name, "is there twice")
	case len(value) > dsv.MaxValue:
		in.fault(line, name, tooLarge)
	case len(textfile.WithoutLineEnd(value)) == 0 && !in.AllowEmpty:
		in.fault(line, name, "is empty: give --allow-empty if that is meant")
	}
	if in.all == nil {
		in.all = Secrets{}
	}
	in.all[name] = dsv.SecretOf(append([]byte{}, value...))
}

// refusesCiphertext notes a fault if a value from a file is still encrypted, and reports whether it did.
func (in *Importer) refusesCiphertext(line int, name string, value []byte) bool {
	detail := in.Guard.Fault(name, value)
	if detail != "" {
		in.fault(line, name, detail)
	}
	return detail != ""
}
