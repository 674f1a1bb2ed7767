package leaks

import (
	"path"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/valuepart"
)

// Source names a value, or a part of one, without showing it.
type Source struct {
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
	Version   uint64 `json:"version"`
	Field     string `json:"field,omitempty"`
	Piece     string `json:"piece,omitempty"`
	Live      bool   `json:"live"`
}

func (v Version) source(p valuepart.Part) Source {
	return Source{v.Path.NS.String(), v.Path.Key.String(), v.Number, p.Field, p.Piece, v.Live}
}

// Name is NAMESPACE:KEY with the field and the piece.
func (s Source) Name() string {
	return valuepart.Part{Field: s.Field, Piece: s.Piece}.Name(s.Namespace + ":" + s.Key)
}

// NameWithVersion is Name with @VERSION after the key.
func (s Source) NameWithVersion() string {
	return valuepart.Part{Field: s.Field, Piece: s.Piece}.Name(versionName(s.Namespace+":"+s.Key, s.Version))
}

// whole returns the source of the value that s is a part of.
func (s Source) whole() Source {
	s.Field = ""
	s.Piece = ""
	return s
}

// Except has patterns like [NS:]KEY[#FIELD] for values that are not confidential.
type Except []string

// Check refuses a malformed pattern.
func (e Except) Check() error {
	for _, pattern := range e {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			return dsv.Invalid("", "--except takes patterns like LOG_*, shop/dev:HOST or DB#user")
		}
	}
	return nil
}

func (e Except) has(secret dsv.Path, field string) bool {
	name := valuepart.Part{Field: field}.Name(secret.Key.String())
	return slices.ContainsFunc(e, func(pattern string) bool {
		short, _ := path.Match(pattern, name)
		full, _ := path.Match(pattern, secret.NS.String()+":"+name)
		return short || full || pattern == secret.NS.String()+":"
	})
}

// parts returns the parts of a version that no pattern leaves out.
func (e Except) parts(v Version) []valuepart.Part {
	return slices.DeleteFunc(valuepart.Split(v.Value), func(p valuepart.Part) bool { return e.has(v.Path, p.Field) })
}
