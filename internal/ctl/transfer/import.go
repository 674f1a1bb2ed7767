package transfer

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/migrate/vault"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// Importer collects the secrets of one source, and the faults in them. Call one of the Read methods and then
// [Importer.Result], or else [Importer.Inspect].
type Importer struct {
	Namespace   string   // the namespace below which the secrets are stored
	Except      []string // names or patterns to leave out; one that matches nothing is a fault
	Format      string   // of a file: one of Formats, or "" to detect it from the content
	Literal     bool     // accept an ambiguous value as it is written
	AllowEmpty  bool
	DropDeleted bool // a history may be imported without the values of its deleted versions
	Guard       foreign.Guard
	Note        output.NoteFunc

	all        Secrets
	attrs      map[string]Attributes // only for the secrets that have attributes
	matcher    *patterns             // set on the first call of except
	vault      *vault.Source         // that ReadVault has read, or nil
	mount      vault.Mount           // of the source, if that is Vault
	faults     []dsv.Fault
	empty      []dsv.Fault    // the lines of a file that are left out for having no value
	lines      map[string]int // of each secret in its file
	hidesNames bool           // a syntax error could turn a part of a value into a name, so messages show only line numbers
}

// Result returns the secrets that were read, and the attributes of those that have any.
// It fails if the source has a fault or no secret. from is the name of the source in that error.
func (in *Importer) Result(from string) (Secrets, map[string]Attributes, error) {
	in.faults = append(in.faults, in.except().unmatched()...)
	switch {
	case len(in.faults) > 0:
		return nil, nil, dotenv.Refusal(from, in.faults)
	case len(in.all) == 0:
		return nil, nil, nothingToImport(from)
	}
	return in.all, in.attrs, nil
}

func nothingToImport(from string) error {
	detail := output.InputName(from) + " has no secret to import"
	if strings.HasPrefix(from, "vault:") {
		detail += "; a path in Vault is written as for vault kv get, without data/"
	}
	return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, detail)
}

// shownName returns a name from the file as messages may show it.
func (in *Importer) shownName(name string) string {
	if in.hidesNames {
		return "a field"
	}
	return name
}

// addFault records a fault. line is 0 if the fault has no line in a file.
func (in *Importer) addFault(line int, name, detail string) {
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

const tooLargeDetail = "is larger than 1 MiB, the limit for a secret: split it, or leave it out with --except"

func (in *Importer) add(line int, name string, value []byte) {
	_, twice := in.all[name]
	switch _, err := ResolveName(in.Namespace, name); {
	case err != nil:
		in.addFault(line, name, "cannot be stored: "+err.Error())
	case twice && line > 0:
		in.addFault(line, name, fmt.Sprintf("appears twice: rename or remove it here, or in line %d", in.lines[name]))
	case twice:
		in.addFault(line, name, "appears twice")
	case len(value) > dsv.MaxValue:
		in.addFault(line, name, tooLargeDetail)
	case len(textfile.WithoutLineEnd(value)) == 0 && !in.AllowEmpty:
		in.addFault(line, name, "is empty: give --allow-empty if you intend this")
	}
	if in.all == nil {
		in.all = Secrets{}
	}
	if in.lines == nil {
		in.lines = map[string]int{}
	}
	in.lines[name] = line
	in.all[name] = dsv.SecretOf(append([]byte{}, value...))
}

// refusesValue notes a fault if a value is still encrypted or only a reference, and reports whether it did.
func (in *Importer) refusesValue(line int, name string, value []byte) bool {
	detail := in.Guard.Fault(name, value)
	if detail != "" {
		in.addFault(line, name, detail)
	}
	return detail != ""
}
