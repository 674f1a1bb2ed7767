package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func TestARestoreDeletesBindingsAndKeepsRoles(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		put := func(s *auth.Setting, err error) {
			w.must(err)
			w.administer(s)
		}
		item, kept := auth.Item{Name: "a"}, auth.NewToken()
		binding := dsv.Binding{PolicyItem: item, Issuer: "a", Role: "a", Audiences: []string{"sim"}, Claims: map[string][]string{"sub": {"a"}}}
		put(auth.RoleSetting(dsv.Role{PolicyItem: item, Rules: []dsv.Rule{{Verbs: []string{"read"}}}}))
		put(auth.IssuerSetting(dsv.Issuer{PolicyItem: item, Kind: dsv.IssuerJWT, Issuer: "a", Keys: "{}"}))
		put(auth.BindingSetting(binding))
		put(auth.Issue(kept, auth.TokenRequest{Name: "kept", Roles: []string{"a"}}))
		put(auth.RoleSetting(dsv.Role{PolicyItem: auth.Item{Name: "borrowed"}, Rules: []dsv.Rule{{Verbs: []string{"destroy"}}}}))
		put(auth.BindingSetting(dsv.Binding{
			PolicyItem: item, Issuer: auth.TokenIssuer, Token: kept.ID, Role: "borrowed",
			TTLSeconds: 3600, Expires: dsv.Time{Time: time.Now().Add(time.Hour)}, Reason: "incident",
		}))
		time.Sleep(15 * time.Second)
		w.restore(w.backUpAll(), func(*slot) {})
		var said strings.Builder
		w.must(w.rebuildLog(&said, rebuild.Options{Keep: []string{kept.ID}}))
		w.restartFor(30 * time.Second)

		if !strings.Contains(said.String(), "dsvctl access apply") {
			w.t.Errorf("the operator is not told:\n%s", &said)
		}
		for _, s := range w.nodes {
			session, err := s.get().Gateway().Auth.Authenticate(context.Background(), kept.Text())
			w.must(err)
			policy := s.replica().Partitions.Tokens().Policy()
			if len(policy.Bindings()) != 0 || len(policy.Issuers()) != 1 || len(session.Caller.Rules()) != 1 {
				w.t.Errorf("%s has the bindings %v and issuers %v, and the kept token may %v", s.id, policy.Bindings(), policy.Issuers(), session.Caller.Rules())
			}
		}
	})
}

func TestARestoreKeepsTheModeOfAnIssuer(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		key := issuer.NewKey("ES256")
		w.administer(crypt.Must(auth.IssuerSetting(dsv.Issuer{
			PolicyItem: auth.Item{Name: "sealed"}, Kind: dsv.IssuerJWT, Issuer: "a", Keys: issuer.JWKS(key), EndToEnd: true, Audience: "x",
		})))
		time.Sleep(15 * time.Second)
		w.restore(w.backUpAll(), func(*slot) {})
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		w.restartFor(30 * time.Second)

		jwt := dsv.SecretOf([]byte(key.Sign(issuer.Claims{"iss": "a", "aud": "x", "sub": "a"})))
		for _, s := range w.nodes {
			if i := s.replica().Partitions.Tokens().Policy().IssuerNamed("sealed"); i == nil || !i.EndToEnd || i.Issuer != "a" || i.Audience != "x" {
				w.t.Errorf("%s has the issuer as %+v", s.id, i)
			}
			_, err := s.get().Gateway().Logins.Login(context.Background(), dsv.LoginRequest{JWT: jwt})
			if !strings.Contains(fmt.Sprint(err), "must never be sent") {
				w.t.Errorf("as a gateway, %s answers its JWT with %v", s.id, err)
			}
		}
	})
}

// Only the newest two of five backups know of the second logout.
func TestLogoutsAndSeveralRolesOutlastARestore(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		put := func(s *auth.Setting, err error) {
			w.must(err)
			w.administer(s)
		}
		kept := auth.NewToken()
		for _, name := range []string{"a", "b"} {
			put(auth.RoleSetting(dsv.Role{PolicyItem: auth.Item{Name: name}, Rules: []dsv.Rule{{Prefix: name, Verbs: []string{"read"}}}}))
		}
		put(auth.Issue(kept, auth.TokenRequest{Name: "kept", Roles: []string{"a", "b"}}))
		put(auth.IssuerSetting(dsv.Issuer{PolicyItem: auth.Item{Name: "sso"}, Kind: dsv.IssuerJWT, Issuer: "a", Keys: "{}"}))
		put(auth.LogoutSetting(auth.LogoutTarget{Issuer: "sso", Name: "early"}, 0))
		put(auth.LogoutSetting(auth.LogoutTarget{Issuer: "sso", Name: "twice"}, 0))
		time.Sleep(15 * time.Second)
		older := w.backUpAll()
		contents := lists.Map(older[:3], func(file string) []byte { return crypt.Must(os.ReadFile(file)) })
		second := time.Now().UnixMicro()
		put(auth.LogoutSetting(auth.LogoutTarget{Issuer: "sso", Name: "late"}, 0))
		put(auth.LogoutSetting(auth.LogoutTarget{Issuer: "sso", Name: "twice"}, 1))
		time.Sleep(15 * time.Second)
		files := w.backUpAll()
		for i, content := range contents {
			w.must(os.WriteFile(files[i], content, 0o600))
		}
		w.restore(files, func(*slot) {})
		var said strings.Builder
		w.must(w.rebuildLog(&said, rebuild.Options{Keep: []string{kept.ID}}))
		w.restartFor(30 * time.Second)

		if !strings.Contains(said.String(), ": the logout of late of the issuer sso") || strings.Contains(said.String(), "lost: a change of the logout") {
			w.t.Errorf("the operator is told:\n%s", &said)
		}
		for _, s := range w.nodes {
			session, err := s.get().Gateway().Auth.Authenticate(context.Background(), kept.Text())
			w.must(err)
			if roles := session.Caller.RoleNames(); len(roles) != 2 {
				w.t.Errorf("%s gives the kept token the roles %v", s.id, roles)
			}
			for name, since := range map[string]int64{"early": 1, "late": second, "twice": second} {
				if logout := s.replica().Partitions.Tokens().Policy().LogoutOf("sso", name); logout == nil || logout.AtMicros < since {
					w.t.Errorf("%s has the logout of %s as %+v", s.id, name, logout)
				}
			}
		}
	})
}

func TestARestoreInvalidatesTheChildrenOfKeptTokens(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		ctx, parent := context.Background(), auth.NewToken()
		s, err := auth.Issue(parent, auth.TokenRequest{Name: "kept", Prefixes: []string{"app"}, Verbs: []string{"read"}})
		w.must(err)
		w.administer(s)
		as := func(node int, token dsv.Secret) (*gateway.Session, error) {
			return w.nodes[node].get().Gateway().Auth.Authenticate(ctx, token)
		}
		child := func() dsv.Secret {
			session, err := as(0, parent.Text())
			w.must(err)
			login, err := w.nodes[0].get().Gateway().Logins.CreateChild(ctx, session, dsv.ChildRequest{})
			w.must(err)
			return login.Token
		}
		revoked := child()
		session, err := as(0, revoked)
		w.must(err)
		w.must(w.nodes[0].get().Gateway().Logins.RevokeSelf(ctx, session))
		time.Sleep(15 * time.Second)
		w.restore(w.backUpAll(), func(*slot) {})
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Keep: []string{parent.ID}}))
		w.restartFor(30 * time.Second)
		later := child()

		// Later CONFIGs must neither invalidate the new child nor revive the old one.
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
		w.restartFor(30 * time.Second)
		for i := range w.nodes {
			_, err := as(i, later)
			w.must(err)
			if _, err := as(i, revoked); dsv.KindOf(err) != dsv.KindUnauthenticated {
				w.t.Errorf("%s answers the revoked child with %v", w.nodes[i].id, err)
			}
		}
	})
}

// backUpAll returns the files of one backup of each node.
func (w *world) backUpAll() (files []string) {
	for i := range w.nodes {
		var b bytes.Buffer
		w.must(w.askAsAdmin(i).Backup(context.Background(), func(r *recovery.Reader) error { return r.Copy(&b, nil) }))
		files = append(files, filepath.Join(w.dir, fmt.Sprint(i, ".dsvbackup")))
		w.must(os.WriteFile(files[i], b.Bytes(), 0o600))
	}
	return files
}
