// The tests of package login_test run logins, passes and revocations on clusters of package core, on simulated time.

package login_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

const (
	subject    = "repo:acme/shop:ref:refs/heads/main"
	issuerHost = "127.0.0.1" // on the cluster's network in memory
	ttl        = 2 * time.Minute
)

var (
	secret = core.Path("shop/dev", "PASSWORD")
	job    = issuer.Claims{"aud": "dsv", "sub": subject, "ref_protected": true}
)

// world is five nodes with one secret, the issuer ci, and the binding ci/shop to the role deploy.
type world struct {
	*core.Cluster
	t      *testing.T
	issuer *issuer.Issuer
}

func withWorld(t *testing.T, f func(*testing.T, *world)) {
	withWorldOptions(t, core.Options{Partitions: 2}, f)
}

func withWorldOptions(t *testing.T, opt core.Options, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{Cluster: core.New(t, opt), t: t}
		l, err := w.Net.Listen("tcp", issuerHost+":443")
		w.Must(err)
		w.issuer = issuer.Serve(l)
		defer w.issuer.Close()
		w.setRole("create", "update", "delete", "read", "history")
		w.set(auth.IssuerSetting(dsv.Issuer{
			PolicyItem:   named("ci"),
			Kind:         dsv.IssuerJWT,
			Issuer:       w.issuer.URL,
			DiscoveryURL: w.issuer.URL + issuer.DiscoveryPath,
			CA:           w.issuer.CA,
		}))
		w.bind("ci", "shop", map[string][]string{"sub": {"repo:acme/*"}, "ref_protected": {"true"}})
		_, err = w.Nodes[0].Put(secret, "hunter2")
		w.Must(err)
		synctest.Wait()
		f(t, w)
	})
}

func named(name string) dsv.PolicyItem { return dsv.PolicyItem{Name: name} }

func (w *world) policy() *auth.Policy { return w.Nodes[0].Rep.Partitions.Tokens().Policy() }

// set appends a setting, and lets all nodes that follow the log apply it.
func (w *world) set(s *auth.Setting, err error) {
	w.t.Helper()
	w.Must(err)
	w.Nodes[0].Applied(commitlog.Control, w.Append(commitlog.Control, w.Signed(s)))
	time.Sleep(100 * time.Millisecond)
}

func (w *world) setRole(verbs ...string) {
	item := named("deploy")
	if roles := w.policy().Roles(); len(roles) > 0 {
		item = roles[0].Item
	}
	w.set(auth.RoleSetting(dsv.Role{PolicyItem: item, Rules: []dsv.Rule{{Prefix: "shop/dev", Verbs: verbs}}}))
}

func (w *world) bind(issuer, name string, claims map[string][]string) {
	w.t.Helper()
	w.set(auth.BindingSetting(dsv.Binding{
		PolicyItem: named(name), Issuer: issuer, Role: "deploy",
		Audiences: []string{"dsv"}, Claims: claims, TTLSeconds: int64(ttl.Seconds()),
	}))
}

// paste adds an issuer whose keys are in the settings.
func (w *world) paste(name, kind, iss string, keys ...*issuer.Key) {
	w.set(auth.IssuerSetting(dsv.Issuer{PolicyItem: named(name), Kind: kind, Issuer: iss, Keys: issuer.JWKS(keys...)}))
}

func (w *world) tryAs(node int, issuer, binding, jwt string) (dsv.Login, error) {
	return w.Nodes[node].Gateway.Logins.Login(w.t.Context(), dsv.LoginRequest{Issuer: issuer, Binding: binding, JWT: dsv.SecretOf([]byte(jwt))})
}

// try logs in at the first node.
func (w *world) try(jwt string) error {
	_, err := w.tryAs(0, "", "", jwt)
	return err
}

// login logs the job in.
func (w *world) login(node int) dsv.Login {
	w.t.Helper()
	l, err := w.tryAs(node, "ci", "shop", w.issuer.Sign(job))
	w.Must(err)
	return l
}

func (w *world) child(parent dsv.Secret, lifetime time.Duration) dsv.Login {
	w.t.Helper()
	l, err := w.Nodes[0].Gateway.Logins.CreateChild(w.t.Context(), w.Nodes[0].As(parent), dsv.ChildRequest{Life: lifetime})
	w.Must(err)
	return l
}

func (w *world) revoke(token dsv.Secret) error {
	return w.Nodes[0].Gateway.Logins.RevokeSelf(w.t.Context(), w.Nodes[0].As(token))
}

func (w *world) read(n *core.Node, token dsv.Secret) error {
	s, err := n.Gateway.Auth.Authenticate(w.t.Context(), token)
	if err != nil {
		return err
	}
	found, err := n.Gateway.Secrets.Get(w.t.Context(), s, secret, dsv.ReadOptions{})
	if err == nil && string(found.Value.Reveal()) != "hunter2" {
		w.t.Errorf("%s has read %q", n.ID, found.Value.Reveal())
	}
	return err
}

func (w *world) write(s *gateway.Session, path dsv.Path, key string) (dsv.Written, error) {
	op := dsv.Op{Kind: dsv.OpCreate, Key: path.Key, Value: dsv.SecretOf([]byte("new"))}
	return w.Nodes[0].Gateway.Secrets.Write(w.t.Context(), s, path.NS, op, gateway.Meta{IdempotencyKey: key})
}

// works checks that a token reads the secret through every node that runs.
func (w *world) works(token dsv.Secret) {
	w.t.Helper()
	for _, n := range w.Nodes {
		if n.Rep != nil {
			w.Must(w.read(n, token))
		}
	}
}

// wantRefused checks that every node refuses a token as a gateway, and as a holder whose gateway checks nothing.
func (w *world) wantRefused(token dsv.Secret, atHolders dsv.Kind) {
	w.t.Helper()
	for i, n := range w.Nodes {
		_, err := n.Gateway.Auth.Authenticate(w.t.Context(), token)
		w.wantKind(err, dsv.KindUnauthenticated)
		w.wantKind(w.queryHolder(i, w.signer(token)), atHolders)
	}
}

func (w *world) signer(token dsv.Secret) *auth.Signer {
	w.t.Helper()
	s, err := auth.ParseSigner(w.Config().ClusterID, token.Reveal())
	w.Must(err)
	return s
}

// queryHolder asks a holder about the secret, from the next node.
func (w *world) queryHolder(i int, signer *auth.Signer) error {
	from := w.Nodes[(i+1)%len(w.Nodes)]
	g := from.Peers.Gather(w.t.Context(), []dsv.NodeID{w.Nodes[i].ID},
		replica.FetchRequest{Path: secret}, peer.Proof{Signer: signer, Verbs: auth.Read})
	defer g.Close()
	g.More(1)
	reply, answered := g.Next(w.t.Context(), time.Minute)
	if !answered {
		w.t.Fatal("the holder does not answer")
	}
	return reply.Err
}

func (w *world) wantKind(err error, want dsv.Kind) {
	w.t.Helper()
	if err == nil || dsv.KindOf(err) != want {
		w.t.Errorf("got %v, want status %d", err, want.Status())
	}
}

// wantReason checks the first reason of a refusal; "" stands for success.
func (w *world) wantReason(what string, err error, want dsv.Code) {
	w.t.Helper()
	got := dsv.CodeOf(err)
	if got == dsv.CodeLoginRefused {
		got = dsv.AsError(err).Faults[0].Code
	}
	if got != want {
		w.t.Errorf("%s: %q (%v), want %q", what, got, err, want)
	}
}

// restart ends a node in some way and starts it again.
func (w *world) restart(i int, end func(*core.Node)) {
	end(w.Nodes[i])
	w.Nodes[i].Start()
	w.Nodes[i].Ready()
	time.Sleep(time.Second)
}

// rows counts the rows under a prefix in all stores.
func (w *world) rows(prefix string) (total int) {
	for _, n := range w.Nodes {
		n.View(func(tx store.Txn) error {
			count, err := tx.Count([]byte(prefix))
			total += count
			return err
		})
	}
	return total
}
