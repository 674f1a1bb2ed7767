package contexts

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// MaxExport is the size in bytes that the file of an [Export] may have.
const MaxExport = 1 << 20

// The limits keep an export small enough for a user to review all that they trust.
const (
	maxAddrs  = 64
	maxScopes = 16
)

// Export is the part of a context that can be shared with a colleague.
// It has no field for a credential, a path or a command.
type Export struct {
	Name string `yaml:"name" json:"name"`
	// Fingerprint comes before Addr, so that a truncated file cannot turn end-to-end mode off.
	Fingerprint string       `yaml:"fingerprint,omitempty" json:"fingerprint,omitempty"`
	Addr        Addrs        `yaml:"addr" json:"addr"`
	Audience    string       `yaml:"audience,omitempty" json:"audience,omitempty"`
	Login       *Login       `yaml:"login,omitempty" json:"login,omitempty"` // nil for a cluster that takes tokens
	CA          Certificates `yaml:"ca_pem,omitempty" json:"ca_pem,omitempty"`
}

// Login names the OpenID provider at which users log in.
type Login struct {
	Provider string       `yaml:"provider" json:"provider"`
	ClientID string       `yaml:"client_id" json:"client_id"`
	Scopes   []string     `yaml:"scopes,omitempty,flow" json:"scopes,omitempty"`
	CA       Certificates `yaml:"ca_pem,omitempty" json:"ca_pem,omitempty"`
}

// ParseExport reads a file that may come from an untrusted source.
// It refuses unknown keys, which may request a protection that this release lacks.
func ParseExport(text []byte) (Export, error) {
	var e Export
	var d yamlfile.Decoder
	if err := d.Unmarshal(text, &e); err != nil {
		return Export{}, err
	}
	return e, e.Check()
}

// Text returns the content of the file.
func (e Export) Text() ([]byte, error) {
	text, err := yaml.Marshal(e)
	return append([]byte("# This file names a DSV cluster, and holds no secret. Use it with: dsvctl context add FILE\n"), text...), err
}

// These admit only visible ASCII, so that a terminal cannot show a text as something else.
var (
	validAddr        = lazy.Regexp(`^(?i:https://)?[\w.:%\[\]-]{1,260}/?$`)
	validWord        = lazy.Regexp(`^[!#-&(-\[\]-~]{1,255}$`)
	validFingerprint = lazy.Regexp(`^([0-9a-f]{64})?$`)
)

// Check refuses what an export may not have. No error repeats an address, which may have a password in it.
func (e Export) Check() error {
	badAddr := slices.IndexFunc(e.Addr, func(addr string) bool { return !validAddr().MatchString(addr) })
	switch {
	case e.Name == "" || len(e.Addr) == 0:
		return errors.New("name or addr is missing, so this is not a complete file from dsvctl context export")
	case len(e.Addr) > maxAddrs:
		return fmt.Errorf("addr has more than %d addresses", maxAddrs)
	case badAddr >= 0:
		return fmt.Errorf("address %d of addr is not https://host:port", badAddr+1)
	case !validFingerprint().MatchString(e.Fingerprint):
		return errors.New("fingerprint must be 64 characters of [0-9a-f]")
	case e.Fingerprint == "" && e.Login != nil && dsv.IsEndToEndAudience(e.Login.ClientID):
		return errors.New("the client ID " + e.Login.ClientID + " is for end-to-end logins, so it needs a context with a fingerprint")
	}
	return cmp.Or(CheckName(e.Name), CheckAudience(e.Audience), e.Login.check())
}

// CheckAudience refuses a text that cannot be the audience of a context. The empty one stands for none.
func CheckAudience(audience string) error {
	if audience != "" && !validWord().MatchString(audience) {
		return errors.New("the audience must be one word of ASCII, without quotes: see the key audience in the operator's cluster.yaml")
	}
	return nil
}

func (l *Login) check() error {
	if l == nil {
		return nil
	}
	isInvalid := func(word string) bool { return !validWord().MatchString(word) }
	u, err := url.Parse(l.Provider)
	isPlainURL := err == nil && u.Scheme == "https" && u.Host != "" && u.User == nil && u.RawQuery == "" && u.Fragment == ""
	switch {
	case !isPlainURL || isInvalid(l.Provider):
		return errors.New("login.provider must be a URL like https://login.example.com, without a user or a query")
	case isInvalid(l.ClientID):
		return errors.New("login.client_id must be one word of ASCII, without quotes")
	case len(l.Scopes) > maxScopes || slices.ContainsFunc(l.Scopes, isInvalid):
		return fmt.Errorf("login.scopes must be up to %d words of ASCII, without quotes", maxScopes)
	}
	return nil
}
