package login_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/login"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// step is short, because simulated time costs processor time too.
const step = 20 * time.Second

var periodic = auth.Lifetime{TTL: step, Periodic: true}

// rebind updates the binding ci/shop.
func (w *world) rebind(change func(*dsv.Binding)) {
	w.t.Helper()
	b := w.policy().BindingNamed("ci", "shop").Describe(w.policy())
	change(&b)
	w.set(auth.BindingSetting(b))
}

func (w *world) periodicPass() dsv.Secret {
	w.rebind(func(b *dsv.Binding) { b.PeriodSeconds = int64(step.Seconds()) })
	return w.login(0).Token
}

func (w *world) childFor(parent dsv.Secret, lifetime auth.Lifetime) dsv.Secret {
	w.t.Helper()
	l, err := w.Nodes[0].Gateway.Logins.CreateChildFromSpec(w.t.Context(), w.Nodes[0].As(parent), gateway.ChildSpec{Lifetime: lifetime})
	w.Must(err)
	return l.Token
}

// renew renews a token at the first node, and checks the time that it has left.
func (w *world) renew(token dsv.Secret, increment, want time.Duration) {
	w.t.Helper()
	renewed, err := w.Nodes[0].Gateway.Logins.RenewToken(w.t.Context(), w.Nodes[0].As(token), dsv.Secret{}, increment)
	w.Must(err)
	if left := time.Until(time.UnixMicro(renewed.Caller.ExpiresMicros)); (left - want).Abs() > time.Second {
		w.t.Errorf("the token has %v left, want %v", left, want)
	}
}

// endorsed returns a renewal with the endorsements of all nodes that give one. No node stores it.
func (w *world) endorsed(chain *auth.Chain, r auth.Renewal) auth.Renewal {
	request := &wire.Renew{Chain: []byte(chain.Encoded()), Renewal: r.Bytes()}
	for _, n := range w.Nodes {
		if answer, err := n.Logins.EndorseRenewal(w.t.Context(), "n1", request); err == nil {
			r.Endorsements = append(r.Endorsements, auth.NewEndorsement(n.Rep.Partitions.SettledStores()[n.ID], answer.Signature))
		}
	}
	return r
}

// offer gives a renewal to all nodes, and returns how many accept it.
func (w *world) offer(chain *auth.Chain, r auth.Renewal) (accepted int) {
	notes := &wire.Notes{Notes: []*wire.Note{{Chain: []byte(chain.Encoded()), Renewals: [][]byte{r.Bytes()}}}}
	for _, n := range w.Nodes {
		if _, err := n.Logins.PutNotes(w.t.Context(), "n1", notes); err == nil {
			accepted++
		}
	}
	return accepted
}

func in(d time.Duration) int64 { return time.Now().Add(d).UnixMicro() }

func TestRenewalsExtendAPassUpToItsMaximum(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.rebind(func(b *dsv.Binding) { b.TTLSeconds = 20 })
		fixed := w.login(0).Token
		w.rebind(func(b *dsv.Binding) { b.MaxTTLSeconds = 45 })
		pass, abandoned := w.login(0).Token, w.login(0).Token
		child := w.childFor(pass, auth.Lifetime{TTL: time.Hour, Periodic: true})
		time.Sleep(15 * time.Second)
		w.renew(fixed, time.Hour, 5*time.Second)
		w.renew(pass, time.Hour, step)
		w.renew(pass, time.Second, step)
		time.Sleep(15 * time.Second)
		w.wantRefused(fixed, dsv.KindUnauthenticated)
		w.wantRefused(abandoned, dsv.KindUnavailable)
		w.renew(pass, 0, 15*time.Second)
		w.renew(child, 0, 15*time.Second)
		time.Sleep(10 * time.Second)
		w.works(child)
		_, err := w.write(w.Nodes[0].As(pass), core.Path("shop/dev", "NEW"), "")
		w.Must(err)
		time.Sleep(5 * time.Second)
		w.wantRefused(pass, dsv.KindUnauthenticated)
		w.wantRefused(child, dsv.KindUnauthenticated)
	})
}

func TestAChildExpiresWithItsParent(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		parent := w.childFor(w.Token, periodic)
		child := w.childFor(parent, auth.Lifetime{TTL: time.Second, Max: auth.DefaultChildMax})
		native := w.child(parent, time.Hour).Token
		w.renew(child, 5*time.Hour, time.Hour)
		for range 2 {
			time.Sleep(step * 3 / 4)
			w.renew(parent, time.Hour, step)
		}
		w.works(child)
		w.wantRefused(native, dsv.KindUnauthenticated)
		time.Sleep(step)
		w.wantRefused(child, dsv.KindUnavailable)

		limited := w.signer(w.child(w.Token, step).Token)
		expiry, lease := periodic.ForChild(time.Now().Add(-time.Second), 0)
		chain, text, err := limited.Child("", auth.Link{ExpiresMicros: expiry, Lease: lease})
		w.Must(err)
		w.wantRefused(chain.Text(text, 3), dsv.KindUnauthenticated)
	})
}

func TestRenewalsNeedNoLog(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		pass := w.periodicPass()
		for i := range w.Nodes {
			w.CutLog(i)
		}
		for range 3 {
			w.ExchangeInfo(10)
			w.renew(pass, 0, step)
		}
		w.works(pass)
	})
}

func TestRenewalsCarryAPassOverNewStores(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		pass := w.periodicPass()
		revoked := w.childFor(pass, auth.Lifetime{TTL: time.Hour, Periodic: true})
		w.Must(w.revoke(revoked))
		for i := range w.Nodes {
			w.restart(i, (*core.Node).Crash)
			w.ExchangeInfo(2)
			w.renew(pass, 0, step)
		}
		w.restart(4, (*core.Node).Wipe)
		w.ExchangeInfo(2)
		w.renew(pass, 0, step)
		w.works(w.child(pass, 0).Token)
		w.wantRefused(revoked, dsv.KindUnauthenticated)

		child := w.childFor(w.Token, auth.Lifetime{TTL: time.Second, Max: time.Hour})
		w.renew(child, time.Minute, time.Minute)
		for i := range 3 {
			w.restart(i, (*core.Node).Crash)
		}
		w.wantRefused(pass, dsv.KindUnavailable)
		w.restart(4, (*core.Node).Wipe)
		w.ExchangeInfo(2)
		w.works(child)
	})
}

func TestAGatewayThatMissedARenewalDoesNotRefuseTheToken(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		child := w.childFor(w.Token, auth.Lifetime{TTL: 5 * time.Second, Max: time.Hour})
		for i := range 4 {
			w.Cut(i, 4)
		}
		w.renew(child, 10*time.Minute, 10*time.Minute)
		time.Sleep(step)
		_, err := w.Nodes[4].Gateway.Auth.Authenticate(t.Context(), child)
		w.wantKind(err, dsv.KindUnavailable)
		for i := range 4 {
			w.Heal(i, 4)
		}
		time.Sleep(10 * time.Second)
		w.works(child)
	})
}

func TestMembersCheckARenewal(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		text := w.periodicPass()
		pass := w.signer(text)
		limited := w.signer(w.childFor(w.Token, auth.Lifetime{TTL: time.Second, Max: step}))
		fixed := w.signer(w.child(w.Token, time.Second).Token)
		refused := func(what string, chain *auth.Chain, r auth.Renewal) {
			if endorsers := len(w.endorsed(chain, r).Endorsements) - len(r.Endorsements); endorsers+w.offer(chain, r) > 0 {
				t.Errorf("a renewal %s is endorsed or stored", what)
			}
		}
		refused("of more than a step", pass.Chain, pass.Renewal(in(2*step+jwt.Leeway)))
		refused("beyond the hard end", limited.Chain, limited.Renewal(in(2*step)))
		refused("of a fixed end", fixed.Chain, fixed.Renewal(in(step)))
		refused("by another key", pass.Chain, w.signer(w.login(0).Token).Renewal(in(2*step)))

		few := w.endorsed(pass.Chain, pass.Renewal(in(2*step)))
		few.Endorsements = append(few.Endorsements[:2], few.Endorsements[0])
		time.Sleep(step)
		refused("of a lapsed token, with two endorsers", pass.Chain, few)
		w.wantRefused(text, dsv.KindUnavailable)
	})
}

// The renewals are endorsed as late and reach as far as they can, and no node sees them before the revocations.
func TestAWithheldRenewalDoesNotOutlastARevocation(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		early, late := w.periodicPass(), w.childFor(w.Token, periodic)
		time.Sleep(step - time.Second)
		withheld := map[*auth.Chain]auth.Renewal{}
		for _, s := range []*auth.Signer{w.signer(early), w.signer(late)} {
			withheld[s.Chain] = w.endorsed(s.Chain, s.Renewal(in(step+jwt.Leeway)))
		}
		w.Must(w.revoke(early))
		time.Sleep(2 * time.Second)
		w.Must(w.Nodes[0].Gateway.Logins.RevokeToken(t.Context(), w.Nodes[0].Session(), dsv.TokenRef{Token: late}))
		time.Sleep(step + jwt.Leeway - 3*time.Second)
		for chain, r := range withheld {
			if accepted := w.offer(chain, r); accepted != len(w.Nodes) {
				t.Errorf("%d nodes take the renewal as genuine", accepted)
			}
		}
		w.wantRefused(early, dsv.KindUnauthenticated)
		w.wantRefused(late, dsv.KindUnauthenticated)

		time.Sleep(2 * (step + jwt.Leeway))
		rows := w.rows(state.RenewalRows) + w.rows(state.RevocationRows)
		if held := w.Nodes[0].Logins.Stats(); rows != 0 || held != (login.Stats{}) {
			t.Errorf("%d rows and %+v are left", rows, held)
		}
	})
}

func TestLoginsSurviveOnlyABindingThatWidens(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.PutRole(named("audit"), core.Rules("other=read"))
		first := w.login(0).Token
		for _, widen := range []func(*dsv.Binding){
			func(b *dsv.Binding) { b.Claims["sub"] = []string{"repo:acme/*", "repo:beta/*"} },
			func(b *dsv.Binding) { b.Audiences = []string{"dsv", "vault"} },
			func(b *dsv.Binding) { delete(b.Claims, "ref_protected") },
			func(b *dsv.Binding) { b.Roles = []string{"audit", "deploy"} },
			func(b *dsv.Binding) { b.TTLSeconds++ },
			func(b *dsv.Binding) { b.MaxTTLSeconds = 3600 },
		} {
			w.rebind(widen)
			w.works(first)
		}
		if roles := w.Nodes[0].As(first).Caller.RoleNames(); len(roles) != 2 {
			t.Errorf("the first login has the roles %v", roles)
		}
		for _, other := range []func(*dsv.Binding){
			func(*dsv.Binding) {},
			func(b *dsv.Binding) { b.Claims["sub"] = []string{"repo:acme/*", "repo:gamma/*"} },
			func(b *dsv.Binding) { b.Claims["ref_protected"] = []string{"true"} },
			func(b *dsv.Binding) { b.Audiences = []string{"dsv"} },
			func(b *dsv.Binding) { b.Roles = []string{"deploy"} },
			func(b *dsv.Binding) { b.MaxTTLSeconds-- },
			func(b *dsv.Binding) { b.MaxAgeSeconds = 600 },
		} {
			pass := w.login(0).Token
			w.rebind(other)
			w.rebind(func(b *dsv.Binding) { b.TTLSeconds++ })
			w.wantRefused(pass, dsv.KindUnauthenticated)
		}
		w.wantRefused(first, dsv.KindUnauthenticated)
	})
}

func TestANomadJobLogsIn(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.bind("ci", "nomad", map[string][]string{"nomad_namespace": {"shop"}, "nomad_job_id": {"web"}})
		task := w.issuer.Sign(job.With(map[string]any{"nomad_namespace": "shop", "nomad_job_id": "web"}))
		w.works(crypt.Must(w.tryAs(0, "ci", "nomad", task)).Token)

		anyNamespace := w.policy().BindingNamed("ci", "nomad").Describe(w.policy())
		delete(anyNamespace.Claims, "nomad_namespace")
		_, err := auth.BindingSetting(anyNamespace)
		w.wantKind(err, dsv.KindInvalid)
	})
}
