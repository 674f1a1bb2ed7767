package reference

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Each rule for end-to-end issuers decides one of these settings, alike at a node and in the reference.
func TestEndToEndIssuers(t *testing.T) {
	issuer := func(name, iss, audience string, last ...*auth.Setting) *auth.Setting {
		i := dsv.Issuer{Kind: dsv.IssuerJWT, Issuer: iss, Keys: "{}", EndToEnd: audience != "", Audience: audience}
		i.Name = name
		for _, s := range last {
			i.ID = s.Id
			i.Revision = s.Revision
		}
		return crypt.Must(auth.IssuerSetting(i))
	}
	binding := func(issuer string, maxTTL, period int64, audiences ...string) *auth.Setting {
		return crypt.Must(auth.BindingSetting(dsv.Binding{
			PolicyItem: auth.Item{Name: "b"}, Issuer: issuer, Role: "r", Audiences: audiences,
			Claims: map[string][]string{"sub": {"s"}}, MaxTTLSeconds: maxTTL, PeriodSeconds: period,
		}))
	}
	role := dsv.Role{PolicyItem: auth.Item{Name: "r"}, Rules: []dsv.Rule{{Verbs: []string{"read"}}}}
	plain := issuer("plain", "a", "")
	sealed := issuer("sealed", "a", "x")
	far := issuer("far", "b", "")
	type step struct {
		what    string
		setting *auth.Setting
		counts  bool
	}
	for level, steps := range map[format.Level][]step{
		format.EndToEndIssuers.Since() - 1: {{"an end-to-end issuer before its level", issuer("early", "a", "x"), false}},
		format.EndToEndIssuers.Since(): {
			{"a role", crypt.Must(auth.RoleSetting(role)), true},
			{"an ordinary issuer", plain, true},
			{"an end-to-end issuer", sealed, true},
			{"an issuer with another iss", far, true},
			{"an update to end-to-end", issuer("plain", "a", "z", plain), false},
			{"an update to ordinary", issuer("sealed", "a", "", sealed), false},
			{"an update of the audience", issuer("sealed", "a", "z", sealed), false},
			{"an ordinary binding with the audience", binding("plain", 0, 0, "dsv", "x"), false},
			{"the same for another iss", binding("far", 0, 0, "x"), true},
			{"an update of its issuer to the first iss", issuer("far", "a", "", far), false},
			{"an update of the end-to-end issuer to its iss", issuer("sealed", "b", "x", sealed), false},
			{"a new end-to-end issuer with its iss", issuer("second", "b", "x"), false},
			{"an end-to-end binding with two audiences", binding("sealed", 0, 0, "x", "y"), false},
			{"one with a maximum", binding("sealed", 7200, 0, "x"), false},
			{"one with a period", binding("sealed", 0, 60, "x"), false},
			{"one without these", binding("sealed", 0, 0, "x"), true},
			{"an update that keeps the mode", issuer("sealed", "c", "x", sealed), true},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := core.New(t, core.Options{Level: level})
			node := c.Nodes[0]
			for _, s := range steps {
				at := c.Append(commitlog.Control, c.Signed(s.setting))
				time.Sleep(10 * time.Millisecond)
				node.Applied(commitlog.Control, at)
				m := New(commitlog.Control, "")
				for _, r := range c.Records(commitlog.Control) {
					if verdict := m.Apply(r); r.Offset == at && verdict.Void == s.counts {
						t.Errorf("%s: the reference says %+v", s.what, verdict)
					}
				}
				if m.Digest() != node.Rep.Partitions.Head(commitlog.Control).Digest {
					t.Fatalf("%s: the node has another digest", s.what)
				}
			}
		})
	}
}
