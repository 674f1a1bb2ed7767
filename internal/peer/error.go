package peer

import (
	"strings"
	"time"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// Limits of an error that crosses the wire.
const (
	maxText = 1024 // bytes of one text
	maxList = 256  // silent holders, and faults
)

func encodeError(err error) []byte {
	e := dsv.AsError(err)
	m := &wire.Error{
		Kind: uint32(e.Kind), Code: clip(string(e.Code)), Op: clip(e.Op), Path: clip(e.Path), Field: clip(e.Field), Detail: clip(e.Detail), Phase: clip(e.Phase),
		RetryMs: e.RetryAfter.Milliseconds(), Operation: clip(e.Operation), Index: int32(e.Index), Have: int32(e.Have), Need: int32(e.Need),
	}
	for _, s := range e.Silent[:min(len(e.Silent), maxList)] {
		m.Silent = append(m.Silent, clip(s))
	}
	for _, f := range e.Faults[:min(len(e.Faults), maxList)] {
		m.Faults = append(m.Faults, &wire.Fault{Line: int32(f.Line), Name: clip(f.Name), Code: clip(string(f.Code)), Detail: clip(f.Detail)})
	}
	return wire.Marshal(m)
}

// clip bounds a text sent to or from another node. It leaves no control characters: texts
// reach headers, logs and terminals.
func clip(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s[:min(len(s), maxText)], ""))
}

// isCode reports whether s has the form of a dsv.Code.
func isCode(s string) bool {
	return s != "" && len(s) <= 64 && !strings.ContainsFunc(s, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '_' })
}

// passedOn are the kinds that reach callers. With a code or faults of its choice, a holder could tell them that a secret exists, or is missing.
var passedOn = map[dsv.Kind]dsv.Code{dsv.KindUnauthenticated: dsv.CodeUnauthenticated, dsv.KindDenied: dsv.CodeDenied, dsv.KindTooMany: dsv.CodeTooMany, dsv.KindDiskFull: dsv.CodeDiskFull}

// ForCaller reports whether the caller should see this error of a holder.
func ForCaller(err error) bool { return passedOn[dsv.KindOf(err)] != "" }

// decodeError never fails: what it cannot read becomes an internal error, and so
// does a kind that it does not know. It does not trust the sender to keep the limits.
func decodeError(p []byte) *dsv.Error {
	m := new(wire.Error)
	if err := wire.Unmarshal(p, m, 2*maxList); err != nil || !isCode(m.Code) {
		return dsv.E(dsv.KindInternal, dsv.CodeInternal, "the other node's error could not be read")
	}
	kind := dsv.Kind(min(m.Kind, 255))
	if kind.Status() == dsv.KindInternal.Status() {
		kind = dsv.KindInternal
	}
	e := &dsv.Error{
		Kind: kind, Code: dsv.Code(m.Code), Op: clip(m.Op), Path: clip(m.Path), Field: clip(m.Field), Detail: clip(m.Detail), Phase: clip(m.Phase),
		RetryAfter: time.Duration(max(0, min(m.RetryMs, 3_600_000))) * time.Millisecond, Operation: clip(m.Operation),
		Index: int(m.Index), Have: int(m.Have), Need: int(m.Need),
	}
	if code, ok := passedOn[kind]; ok {
		e.Code = code
		return e
	}
	for _, s := range m.Silent[:min(len(m.Silent), maxList)] {
		e.Silent = append(e.Silent, clip(s))
	}
	for _, f := range m.Faults[:min(len(m.Faults), maxList)] {
		e.Faults = append(e.Faults, dsv.Fault{Line: int(f.Line), Name: clip(f.Name), Code: dsv.Code(clip(f.Code)), Detail: clip(f.Detail)})
	}
	return e
}
