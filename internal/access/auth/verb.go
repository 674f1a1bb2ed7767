package auth

import (
	"iter"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Verb is a set of verbs.
type Verb uint16

// The verbs.
const (
	Create Verb = 1 << iota
	Update
	Read
	List
	History
	Delete
	Undelete
	Destroy
	Watch   // the names of secrets that change
	Observe // the state of the cluster: members, keepers, the log, the list of tokens
	Audit   // the audit log of a namespace
	Import  // versions with the times and authors that they had elsewhere

	// AllVerbs is every verb that a token for requests can have.
	AllVerbs Verb = 1<<iota - 1
	// Admin is the right to sign settings. A token that has it has no other verb, and is never sent.
	Admin = AllVerbs + 1
	// Backup is the right to make backups, which Admin includes. A token that has it has no other verb, and is never sent.
	Backup = Admin << 1
	// Manage is the right to sign the roles, bindings and tokens of one prefix. A token that has it has no other verb,
	// and only signs.
	Manage = Backup << 1

	// SigningVerbs are the verbs of tokens that only sign. They cannot be combined with any other verb.
	SigningVerbs = Admin | Backup | Manage

	// MountVerbs are needed on all secrets under a mount to enable, tune or disable it.
	MountVerbs = Read | List | Create | Update | Destroy
	// SecretVerbs are the verbs that act on secrets.
	SecretVerbs = AllVerbs &^ (Observe | Audit)
)

// SignsOnly reports whether a token with these verbs only signs, and so must never be sent to a node.
func (v Verb) SignsOnly() bool { return v&SigningVerbs != 0 }

// VerbsAt returns the verbs that a new token can have at a format level.
func VerbsAt(level format.Level) Verb {
	if !level.Has(format.Policy) {
		return (AllVerbs | Admin) &^ (Audit | Import)
	}
	if !level.Has(format.Backup) {
		return AllVerbs | Admin
	}
	if !level.Has(format.Manage) {
		return AllVerbs | Admin | Backup
	}
	return AllVerbs | SigningVerbs
}

// verbNames is in the order of the bits.
var verbNames = [...]string{
	"create", "update", "read", "list", "history", "delete", "undelete", "destroy", "watch", "observe",
	"audit", "import", "admin", "backup", "manage",
}

var verbsOf = map[metapb.OpKind]Verb{
	metapb.OpKind_CREATE: Create, metapb.OpKind_UPDATE: Update, metapb.OpKind_KEEP: Update, metapb.OpKind_PUT: Create | Update,
	metapb.OpKind_DELETE: Delete, metapb.OpKind_UNDELETE: Undelete, metapb.OpKind_DESTROY: Destroy,
	metapb.OpKind_DELETE_VERSIONS: Delete, metapb.OpKind_UNDELETE_VERSIONS: Undelete, metapb.OpKind_PURGE: Destroy,
	metapb.OpKind_RENEW: Update, metapb.OpKind_SET_METADATA: Update, metapb.OpKind_SET_LIMITS: Update,
	metapb.OpKind_IMPORT: Import, metapb.OpKind_IMPORT_DESTROYED: Import, metapb.OpKind_IMPORT_AMEND: Import,
	metapb.OpKind_SET_MOUNT: MountVerbs,
}

// VerbsOf returns all the verbs that an operation of the log needs. For an unknown operation it returns the empty set,
// which no caller is allowed.
func VerbsOf(k metapb.OpKind) Verb { return verbsOf[k] }

// VerbsOfOp is VerbsOf with the verbs that the operation's options add.
func VerbsOfOp(op *metapb.Op) Verb {
	verbs := VerbsOf(op.GetKind())
	if verbs != 0 && op.GetOptions().GetMetadata().GetMayDestroy() {
		verbs |= Destroy
	}
	if verbs != 0 && op.GetOptions().GetSyncMark() != "" {
		verbs |= Import
	}
	return verbs
}

// ParseVerbs returns the set of the named verbs. The error is KindInvalid
// (field "verbs") and names every unknown verb; Faults holds one entry each.
func ParseVerbs(names []string) (Verb, error) {
	var v Verb
	var unknown []string
	var faults []dsv.Fault
	for _, name := range names {
		if i := slices.Index(verbNames[:], name); i >= 0 {
			v |= 1 << i
			continue
		}
		unknown = append(unknown, quoteVerb(name))
		faults = append(faults, dsv.Fault{Name: quoteVerb(name), Code: dsv.CodeInvalid, Detail: "is not a right"})
	}
	if unknown != nil {
		e := dsv.Invalid("verbs", "has unknown rights: "+strings.Join(unknown, ", ")+"; use "+AllVerbs.String())
		e.Faults = faults
		return 0, e
	}
	return v, nil
}

// Names lists the verbs of the set in their fixed order; bits that are no
// verb are left out.
func (v Verb) Names() []string {
	out := []string{}
	for i, n := range verbNames {
		if v&(1<<i) != 0 {
			out = append(out, n)
		}
	}
	return out
}

// String joins Names with ", ".
func (v Verb) String() string { return strings.Join(v.Names(), ", ") }

// Has reports whether every verb of w is in v; false for the empty w.
func (v Verb) Has(w Verb) bool { return w != 0 && v&w == w }

// each yields the verbs of the set one by one.
func (v Verb) each() iter.Seq[Verb] {
	return func(yield func(Verb) bool) {
		for i := range verbNames {
			if v.Has(1<<i) && !yield(1<<i) {
				return
			}
		}
	}
}

// quoteVerb returns a word in a form that is safe for an error message. It hides a long one, which may be a secret that
// was put into the wrong place.
func quoteVerb(word string) string {
	if len(word) > 16 {
		return "one of more than 16 characters"
	}
	return strings.ToValidUTF8(word, "?")
}
