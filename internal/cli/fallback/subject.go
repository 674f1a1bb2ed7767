package fallback

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/contexts"
)

// Subject is what an answer was asked for. A file counts for no other.
type Subject struct {
	// The addresses and the CA tell clusters apart, since a cluster that is away cannot say its name.
	Addr          contexts.Addrs
	CAFile, CAPEM string
	// Fingerprint is that of end-to-end mode, which must not take what a single gateway has answered.
	Fingerprint string

	Namespaces []string // the layers, in their order
	Template   []byte   // nil for the secrets of the namespaces
	Only       []string
}

// binding has the digests of a subject's parts, so that a refusal can name the part that differs.
type binding struct {
	Cluster     string `json:"cluster"`
	Namespaces  string `json:"namespaces"`
	Template    string `json:"template"`
	Fingerprint string `json:"fingerprint,omitempty"` // as it is
}

// binding reads the CA's file anew, as a client does: it may be replaced while a watcher runs.
func (s Subject) binding() binding {
	ca := []byte(s.CAPEM)
	if info, err := os.Stat(s.CAFile); err == nil && info.Mode().IsRegular() {
		ca, _ = textfile.Read(s.CAFile) // An unreadable file matches no readable one.
	}
	return binding{
		Cluster:     digest(s.Addr.Canonical(), string(ca)),
		Namespaces:  digest(s.Namespaces),
		Template:    digest(s.Template, slices.Sorted(slices.Values(s.Only))),
		Fingerprint: s.Fingerprint,
	}
}

func digest(parts ...any) string {
	text, _ := json.Marshal(parts) // Strings and bytes always encode.
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

func (b binding) check(wanted binding) error {
	switch {
	case b.Cluster != wanted.Cluster:
		return errors.New("it was written for a cluster with other addresses or another CA")
	case b.Fingerprint != wanted.Fingerprint:
		return errors.New("it was written in the other mode, or under another fingerprint")
	case b.Namespaces != wanted.Namespaces:
		return errors.New("it was written for other namespaces")
	case b.Template != wanted.Template:
		return errors.New("it was written for another template, or another --only")
	}
	return nil
}
