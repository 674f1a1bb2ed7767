// Package carried defines what a version carries beside its value, and converts that from and to the flat structs of the
// public API. Code that takes a value elsewhere passes [Properties] on as a whole, so that it cannot forget a field.
package carried

import "github.com/dsvault/dsv"

// Properties are what a writer gives one version. Each field is as in [dsv.Op].
// Labels and limits are not among them, since those belong to the secret.
type Properties struct {
	JSON    bool
	Expires dsv.Time
	Due     dsv.Time
}

// OfOp returns the properties that an operation writes.
func OfOp(op dsv.Op) Properties {
	return Properties{JSON: op.JSON, Expires: op.Expires, Due: op.Due}
}

// OfFound returns the properties of a version that was read.
func OfFound(f dsv.Found) Properties {
	return Properties{JSON: f.JSON, Expires: f.Expires, Due: f.Due}
}

// OfVersion returns the properties of a version in a history.
func OfVersion(v dsv.Version) Properties {
	return Properties{JSON: v.JSON, Expires: v.Expires, Due: v.Due}
}

// Apply returns op with these properties in the place of its own.
func (p Properties) Apply(op dsv.Op) dsv.Op {
	op.JSON = p.JSON
	op.Expires = p.Expires
	op.Due = p.Due
	return op
}

// Difference completes the sentence "the version differs in", or returns "" if a cluster would store both alike.
func (p Properties) Difference(other Properties) string {
	switch {
	case p.JSON != other.JSON:
		return "whether it has fields"
	case p.Expires.UnixMicro() != other.Expires.UnixMicro():
		return "its expiry"
	case p.Due.UnixMicro() != other.Due.UnixMicro():
		return "its due date"
	}
	return ""
}
