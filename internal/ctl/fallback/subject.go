package fallback

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/contexts"
)

// Subject identifies what an answer was requested for. A file is valid only for the same subject.
type Subject struct {
	// The addresses and the CA identify the cluster, since an unavailable cluster cannot report its name.
	Addr          contexts.Addrs
	CAFile, CAPEM string
	// Fingerprint is set in end-to-end mode, which must not use an answer that came from a single gateway.
	Fingerprint string

	Namespaces []string // the layers, in their order
	Template   []byte   // nil for the secrets of the namespaces
	Only       []string
	Except     []string
}

// binding has the digests of a subject's parts, so that a refusal can name the part that differs.
type binding struct {
	Cluster     string `json:"cluster"`
	Namespaces  string `json:"namespaces"`
	Template    string `json:"template"`
	Fingerprint string `json:"fingerprint,omitempty"` // not hashed
}

// binding returns the digests of s.
// It reads the CA file each time, as a client does, because the file may be replaced while a watcher runs.
func (s Subject) binding() binding {
	ca := []byte(s.CAPEM)
	if info, err := os.Stat(s.CAFile); err == nil && info.Mode().IsRegular() {
		ca, _ = textfile.Read(s.CAFile) // An unreadable file matches no readable one.
	}
	chosen := slices.Concat(s.Only, lists.Map(s.Except, func(pattern string) string { return "!" + pattern }))
	return binding{
		Cluster:     digest(s.Addr.Canonical(), string(ca)),
		Namespaces:  digest(s.Namespaces),
		Template:    digest(s.Template, slices.Sorted(slices.Values(chosen))),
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
		return errors.New("it was written with end-to-end mode set differently, or with another fingerprint")
	case b.Namespaces != wanted.Namespaces:
		return errors.New("it was written for other namespaces")
	case b.Template != wanted.Template:
		return errors.New("it was written for another template, or another --only or --except")
	}
	return nil
}
