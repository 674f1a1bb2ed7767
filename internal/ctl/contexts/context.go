// Package contexts keeps a user's named clusters in contexts.yaml. dsvctl reads and edits that file, and dsvnode dev
// adds its own cluster. It lies beside config.yaml, which no program writes and which older releases still read.
package contexts

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// Context is a cluster, and the way in which the user reaches it. It names files, and holds no secret itself.
type Context struct {
	Addr           Addrs  `yaml:"addr" json:"addr"`
	CA             string `yaml:"ca,omitempty" json:"ca,omitempty"`
	TokenFile      string `yaml:"token_file,omitempty" json:"token_file,omitempty"`
	AdminTokenFile string `yaml:"admin_token_file,omitempty" json:"admin_token_file,omitempty"`
	Namespace      string `yaml:"namespace,omitempty" json:"namespace,omitempty"`

	// Audience is the cluster's, for which ordinary logins get their JWTs.
	Audience string `yaml:"audience,omitempty" json:"audience,omitempty"`

	// Fingerprint pins the cluster's members, and so turns end-to-end mode on.
	Fingerprint string `yaml:"fingerprint,omitempty" json:"fingerprint,omitempty"`
	// GatewayTokenFile has the ordinary token for what needs a gateway in that mode, such as audit queries.
	GatewayTokenFile string `yaml:"gateway_token_file,omitempty" json:"gateway_token_file,omitempty"`

	// DevDir marks a context that dsvnode dev keeps current, with the directory of that cluster.
	DevDir string `yaml:"dev_dir,omitempty" json:"dev_dir,omitempty"`
}

// Files returns the settings that name a file.
func (c *Context) Files() []*string {
	return []*string{&c.CA, &c.TokenFile, &c.AdminTokenFile, &c.GatewayTokenFile}
}

var validName = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// CheckName refuses a text that cannot name a context.
func CheckName(name string) error {
	if validName().MatchString(name) {
		return nil
	}
	return fmt.Errorf("%.80q is not a valid context name: use up to 63 letters, digits and . _ -, and begin with a letter or digit", name)
}

// Addrs are the addresses of a cluster's nodes. In YAML they are a list, or one text with commas.
type Addrs []string

// UnmarshalYAML reads either form.
func (a *Addrs) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*a = strings.Split(n.Value, ",")
		return nil
	}
	d := yamlfile.Decoder{SkipNull: true}
	return d.Decode(n, (*[]string)(a))
}

// Canonical returns the addresses in a form that does not depend on their order or spelling.
func (a Addrs) Canonical() []string {
	all := lists.Map(a, func(addr string) string {
		addr = strings.ToLower(strings.TrimSpace(addr))
		return strings.TrimRight(strings.TrimPrefix(addr, "https://"), "/")
	})
	slices.Sort(all)
	return slices.Compact(all)
}

// Covers reports whether each of others is one of a.
func (a Addrs) Covers(others Addrs) bool {
	own := a.Canonical()
	return !slices.ContainsFunc(others.Canonical(), func(addr string) bool { return !slices.Contains(own, addr) })
}

// Overlaps reports whether any of others is one of a.
func (a Addrs) Overlaps(others Addrs) bool {
	return slices.ContainsFunc(others, func(addr string) bool { return a.Covers(Addrs{addr}) })
}
