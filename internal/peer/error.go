package peer

import (
	"cmp"
	"strings"
	"time"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// maxText bounds each text of an error that crosses the wire, in bytes.
const maxText = 1024

func encodeError(err error) []byte {
	e := dsv.AsError(err)
	return wire.Marshal(&wire.Error{Kind: uint32(e.Kind), Code: clip(string(e.Code)), Field: clip(e.Field), Detail: clip(e.Detail), RetryMs: e.RetryAfter.Milliseconds()})
}

// clip bounds a text sent to or from another node. It leaves no control characters: texts
// reach headers, logs and terminals.
func clip(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(strings.Clone(s[:min(len(s), maxText)]), "")) // a part would keep the whole in memory
}

// isCode reports whether s has the form of a dsv.Code.
func isCode(s string) bool {
	return s != "" && len(s) <= 64 && !strings.ContainsFunc(s, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '_' })
}

// passedOn are the kinds that reach callers. With a code of its choice, a holder could tell them that a secret exists, or is missing.
var passedOn = map[dsv.Kind]dsv.Code{dsv.KindUnauthenticated: dsv.CodeUnauthenticated, dsv.KindDenied: dsv.CodeDenied, dsv.KindTooMany: dsv.CodeTooMany, dsv.KindDiskFull: dsv.CodeDiskFull}

// ForCaller reports whether the caller should see this error of a holder.
func ForCaller(err error) bool { return passedOn[dsv.KindOf(err)] != "" }

// decodeError never fails: what it cannot read becomes an internal error, and so
// does a kind that it does not know. It does not trust the sender to keep the limits.
func decodeError(p []byte) *dsv.Error {
	m := new(wire.Error)
	if err := wire.Unmarshal(p, m, 0); err != nil || !isCode(m.Code) {
		return dsv.E(dsv.KindInternal, dsv.CodeInternal, "the other node's error could not be read")
	}
	kind := dsv.Kind(min(m.Kind, 255))
	if kind.Status() == dsv.KindInternal.Status() {
		kind = dsv.KindInternal
	}
	return &dsv.Error{
		Kind: kind, Code: cmp.Or(passedOn[kind], dsv.Code(m.Code)), Field: clip(m.Field), Detail: clip(m.Detail),
		RetryAfter: time.Duration(max(0, min(m.RetryMs, 3_600_000))) * time.Millisecond,
	}
}
