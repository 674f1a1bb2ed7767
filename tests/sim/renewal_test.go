package sim

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
)

var renewers = flag.Uint64("renewers", 2, "how many seeds TestNoEndedTokenReturns plays")

const renewalPeriod = 40 * time.Second

// leased is what the bearer of a periodic token knows of it.
type leased struct {
	text     dsv.Secret
	parent   *leased   // nil for a pass, and for a child of the static token
	promised time.Time // It must not be refused before this.
	possible time.Time // It must not read from this on.
}

// bounds returns the two times, with those of the ancestors.
func (l *leased) bounds() (promised, possible time.Time) {
	promised, possible = l.promised, l.possible
	for up := l.parent; up != nil; up = up.parent {
		if up.promised.Before(promised) {
			promised = up.promised
		}
		if up.possible.Before(possible) {
			possible = up.possible
		}
	}
	return promised, possible
}

// renewalRun is one seed of TestNoEndedTokenReturns.
type renewalRun struct {
	*world
	ctx    context.Context
	rnd    *rand.Rand
	key    *issuer.Key
	tokens []*leased
	passes []*leased
	notes  []*wire.Note // all that a node has ever had
	seen   map[string]int
}

// Passes and children are renewed, abandoned and revoked, while nodes are cut off, crash and lose their disks, and old
// notes are replayed. No token may read after its end, and none may be refused before the end that it was promised.
func TestNoEndedTokenReturns(t *testing.T) {
	long.Only(t)
	for s := *seed; s < *seed+*renewers; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			withPartitions(t, 1, func(w *world) {
				r := &renewalRun{
					world: w, ctx: context.Background(), rnd: rand.New(rand.NewPCG(s, 11)),
					key: issuer.NewKey("ES256"), seen: map[string]int{},
				}
				r.play()
			})
		})
	}
}

func (r *renewalRun) play() {
	r.setUp()
	for range 14 {
		heal := r.fault()
		for range 3 {
			r.add()
			r.act()
			time.Sleep(time.Duration(r.rnd.IntN(8000)) * time.Millisecond)
			r.check()
		}
		heal()
		r.replay()
		r.check()
	}
	for range 8 { // By the last round, all notes are swept.
		time.Sleep(30 * time.Second)
		r.replay()
		r.check()
	}
	for _, s := range r.nodes {
		if held := s.get().Logins().Stats(); held.Notes+held.Renewed != 0 {
			r.t.Errorf("%s still holds %+v", s.id, held)
		}
	}
	r.t.Log(r.seen)
	for _, what := range []string{"renewed", "revoked", "read", "refused", "replayed"} {
		if r.seen[what] == 0 {
			r.t.Errorf("nothing was %s", what)
		}
	}
}

func (r *renewalRun) setUp() {
	put := func(s *auth.Setting, err error) {
		r.must(err)
		r.administer(s)
	}
	item := auth.Item{Name: "a"}
	put(auth.RoleSetting(dsv.Role{PolicyItem: item, Rules: []dsv.Rule{{Verbs: []string{"read"}}}}))
	put(auth.IssuerSetting(dsv.Issuer{PolicyItem: item, Kind: dsv.IssuerJWT, Issuer: "a", Keys: issuer.JWKS(r.key)}))
	put(auth.BindingSetting(dsv.Binding{
		PolicyItem: item, Issuer: "a", Role: "a", Audiences: []string{"sim"}, Claims: map[string][]string{"sub": {"a"}},
		PeriodSeconds: int64(renewalPeriod.Seconds()),
	}))
	c, s, _ := r.session(0)
	path := simPath("K1-1")
	_, err := c.Secrets.Write(r.ctx, s, path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte("v"))}, gateway.Meta{})
	r.must(err)
}

// fault begins a fault, and returns what ends it.
func (r *renewalRun) fault() (heal func()) {
	order := r.rnd.Perm(len(r.nodes))
	if r.rnd.IntN(2) == 0 {
		split := func(change func(a, b string)) {
			for _, i := range order[:2] {
				for _, j := range order[2:] {
					change(host(i), host(j))
				}
			}
		}
		split(r.net.CutBoth)
		return func() {
			split(r.net.HealBoth)
			r.check()
			time.Sleep(15 * time.Second) // A note that only three members have must spread before one of them loses its disk.
		}
	}
	r.crash(order[0], r.rnd.IntN(2) == 0)
	return func() {
		for _, pass := range r.passes { // The new store may leave it with too few endorsers.
			pass.promised = time.Time{}
		}
		r.start(order[0])
		r.ready(order[0])
		r.eventually(time.Minute, func() error {
			if !r.nodes[order[0]].inSync() {
				return fmt.Errorf("node %d is not whole", order[0])
			}
			return nil
		})
	}
}

// running returns a random node that runs.
func (r *renewalRun) running() int {
	for {
		if i := r.rnd.IntN(len(r.nodes)); r.nodes[i].get() != nil {
			return i
		}
	}
}

// add tries to make a pass, a child of the static token, or a child of the newest token.
func (r *renewalRun) add() {
	c, s, ok := r.session(r.running())
	if !ok {
		return
	}
	l := new(leased)
	spec := gateway.ChildSpec{Lifetime: auth.Lifetime{TTL: renewalPeriod, Periodic: true}}
	var made dsv.Login
	var err error
	switch kind := r.rnd.IntN(3); {
	case kind == 0:
		jwt := r.key.Sign(issuer.Claims{"iss": "a", "aud": "sim", "sub": "a", "exp": time.Now().Add(time.Hour).Unix()})
		made, err = c.Logins.Login(r.ctx, dsv.LoginRequest{JWT: dsv.SecretOf([]byte(jwt))})
		r.passes = append(r.passes, l)
	case kind == 1 && len(r.tokens) > 0:
		l.parent = r.tokens[len(r.tokens)-1]
		if s, err = c.Auth.Authenticate(r.ctx, l.parent.text); err == nil {
			made, err = c.Logins.CreateChildFromSpec(r.ctx, s, spec)
		}
	default:
		made, err = c.Logins.CreateChildFromSpec(r.ctx, s, spec)
	}
	if err == nil {
		l.text = made.Token
		l.promised = made.Expires.Time
		l.possible = l.promised
		r.tokens = append(r.tokens, l)
	}
}

// each calls f for all tokens at once, each with a random gateway and a random number below 10.
func (r *renewalRun) each(f func(l *leased, c *gateway.Gateway, die int) (outcome string)) {
	outcomes := make(chan string)
	for _, l := range r.tokens {
		c, die := r.nodes[r.running()].get().Gateway(), r.rnd.IntN(10)
		go func() { outcomes <- f(l, c, die) }()
	}
	for range r.tokens {
		r.seen[<-outcomes]++
	}
}

// act renews most tokens and revokes a few. It also tries that with those that have expired or are revoked.
func (r *renewalRun) act() {
	r.each(func(l *leased, c *gateway.Gateway, die int) string {
		ended := !time.Now().Before(l.possible)
		s, err := c.Auth.Authenticate(r.ctx, l.text)
		if err != nil || die > 7 {
			return "left alone"
		}
		if die == 0 {
			l.promised = time.Time{}
			if c.Logins.RevokeSelf(r.ctx, s) != nil {
				return "failed"
			}
			l.possible = time.Time{}
			return "revoked"
		}
		end := time.Now().Add(renewalPeriod)
		_, err = c.Logins.RenewToken(r.ctx, s, dsv.Secret{}, 0)
		if !ended {
			l.possible = end
		}
		switch {
		case err != nil:
			return "failed"
		case ended:
			r.t.Error("a token is renewed after its end")
		case !l.promised.IsZero():
			l.promised = end.Truncate(time.Microsecond)
		}
		return "renewed"
	})
}

func (r *renewalRun) check() {
	r.each(func(l *leased, c *gateway.Gateway, _ int) string {
		began := time.Now()
		promised, possible := l.bounds()
		s, err := c.Auth.Authenticate(r.ctx, l.text)
		if err == nil {
			_, err = c.Secrets.Get(r.ctx, s, simPath("K1-1"), dsv.ReadOptions{})
		}
		switch {
		case err == nil && !began.Before(possible):
			r.t.Errorf("at %v, a token reads that has ended at %v", began, possible)
		case err == nil:
			return "read"
		case dsv.KindOf(err) != dsv.KindUnauthenticated:
			return "unavailable"
		case time.Now().Before(promised):
			r.t.Errorf("at %v, a token is refused that should last until %v: %v", began, promised, err)
		}
		return "refused"
	})
}

// replay copies the notes of one node, and gives nodes a sample of all copies without their revocations.
func (r *renewalRun) replay() {
	from := r.nodes[r.running()].get().Logins()
	page, err := from.ListNotes(r.ctx, "n1", nil)
	r.must(err)
	for _, renewed := range page.Renewed {
		found, err := from.GetNotes(r.ctx, "n1", &wire.NoteList{Accessors: [][]byte{renewed.Accessor}})
		r.must(err)
		r.notes = append(r.notes, found.Notes...)
	}
	for range min(len(r.notes), 60) {
		old := r.notes[r.rnd.IntN(len(r.notes))]
		request := &wire.Notes{Notes: []*wire.Note{{Chain: old.Chain, Renewals: old.Renewals}}}
		_, _ = r.nodes[r.running()].get().Logins().PutNotes(r.ctx, "n1", request) // Only the reads afterwards count.
		r.seen["replayed"]++
	}
}
