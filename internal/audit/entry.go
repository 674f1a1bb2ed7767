package audit

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

// Caller is who has acted. The zero Caller is an unauthenticated client.
type Caller struct {
	ID      string
	Name    string
	Replica string // see auth.ReplicaOf
	Account string // whose budget pays for the records
	Refused bool   // the token is authentic, but no longer valid
}

// CallerOf returns what is recorded of an authenticated caller.
func CallerOf(c *auth.Caller) Caller {
	return Caller{ID: c.ID, Name: c.Name, Replica: c.Replica, Account: c.Account}
}

// NamedCaller returns a caller who has no token, such as a node or a key custodian.
func NamedCaller(kind, name string) Caller {
	id := kind + ":" + name
	return Caller{ID: id, Account: id}
}

// AuthorCaller returns the caller for a verified signature: the operator, or an admin by the id of the token.
func AuthorCaller(id string) Caller {
	if id == auth.Operator {
		return Caller{ID: id, Account: id}
	}
	return NamedCaller("token", id)
}

// Entry describes an action that is to be recorded. It has no field for a value or a credential.
type Entry struct {
	Operation dsv.AuditOp
	Outcome   dsv.Code // empty for success
	Caller    Caller
	Path      dsv.Path
	Set       dsv.ShareSet // of the shards that were asked for or given
	Version   uint64
	GivenTo   dsv.NodeID // the gateway, if this node is a holder that gives a shard
	Address   string
	RequestID string
	Detail    string
	Change    string // see control.ChangeName
	Count     uint64 // of occurrences; 0 means 1
}

// EndToEndClient takes the place of the gateway when a holder gives a shard to an end-to-end client. No node can have this name.
const EndToEndClient dsv.NodeID = "(client)"

// ScanDetail is the detail of a read whose caller says that it only searches for the value, and does
// not use it. No node can check that, so only the question of who is behind leaves such reads out.
const ScanDetail = "scan"

// OutcomeOf returns the outcome of an action that has ended with err.
func OutcomeOf(err error) dsv.Code {
	if err == nil {
		return ""
	}
	return dsv.CodeOf(err)
}

// foldFields returns e with only the fields that it has in common with its repetitions.
func (e Entry) foldFields() Entry {
	e.RequestID = ""
	e.Count = 0
	if !e.Set.IsZero() {
		e.Version = 0 // A holder cannot verify the version that the gateway names.
	}
	return e
}

func (e Entry) record(time int64) *auditpb.Record {
	r := &auditpb.Record{
		Time:       time,
		Operation:  string(e.Operation),
		Outcome:    sanitize(string(e.Outcome)),
		Caller:     sanitize(e.Caller.ID),
		CallerName: sanitize(e.Caller.Name),
		Replica:    sanitize(e.Caller.Replica),
		Namespace:  e.Path.NS.String(),
		Key:        e.Path.Key.String(),
		Version:    e.Version,
		GivenTo:    string(e.GivenTo),
		Address:    sanitize(e.Address),
		RequestId:  sanitize(e.RequestID),
		Detail:     sanitizeUpTo(e.Detail, e.maxDetail()),
		Change:     e.Change,
		Count:      e.Count,
	}
	switch {
	case !e.Set.IsZero():
		r.ShareSet = e.Set.Bytes()
	case e.Version == 0: // Nothing shows that a secret has this name, so it may be a credential in the wrong place.
		r.Namespace = redact(r.Namespace)
		r.Key = redact(r.Key)
	}
	return r
}

const (
	// maxText bounds each free text of a record, in bytes.
	maxText = 200
	// maxAdmissionsText has room for all bindings and groups of a login, without which a review would miss its caller.
	maxAdmissionsText = 2 << 10
)

func (e Entry) maxDetail() int {
	if e.Operation == dsv.AuditLogin && e.Outcome == "" {
		return maxAdmissionsText
	}
	return maxText
}

// sanitize removes credentials and control characters from text, and bounds its length.
func sanitize(text string) string { return sanitizeUpTo(text, maxText) }

func sanitizeUpTo(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, redact(text))
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// credential matches the text of a token, a pass or a JWT.
var credential = regexp.MustCompile(`dsv\.([0-9a-f]{16}|p)\.[\w.-]{16,}|eyJ[\w-]{8,}\.[\w.-]{8,}`)

func redact(text string) string {
	if !strings.Contains(text, "dsv.") && !strings.Contains(text, "eyJ") {
		return text
	}
	return credential.ReplaceAllLiteralString(text, "REDACTED")
}
