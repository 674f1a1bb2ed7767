package login_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// Kinds of requests between nodes.
const (
	kindFetch   = 3
	kindEndorse = 7
)

// record keeps all requests that reach a node. Its result returns those that have come so far, by kind.
func record(n *core.Node) func() map[byte][][]byte {
	var mu sync.Mutex
	seen := map[byte][][]byte{}
	n.OnRequest.Set(func(kind byte, request []byte) {
		mu.Lock()
		defer mu.Unlock()
		seen[kind] = append(seen[kind], bytes.Clone(request))
	})
	return func() map[byte][][]byte {
		mu.Lock()
		defer mu.Unlock()
		return maps.Clone(seen)
	}
}

func TestAMemberCannotUseWhatItSees(t *testing.T) {
	for _, algorithm := range []string{"RS256", "ES256"} {
		withWorld(t, func(t *testing.T, w *world) {
			if algorithm != w.issuer.Key().Algorithm {
				w.issuer.SetKeys(issuer.NewKey(algorithm))
			}
			member, other := w.Nodes[1], w.Nodes[2]
			seenSoFar := record(member)
			text := w.issuer.Sign(job)
			l, err := w.tryAs(0, "", "", text)
			w.Must(err)
			w.Must(w.queryHolder(1, w.signer(l.Token)))
			synctest.Wait()
			seen := seenSoFar()

			_, signature, _ := jwt.Parse([]byte(text))
			passSecret := crypt.Must(base64.RawURLEncoding.DecodeString(string(l.Token.Reveal()[len("dsv.p."):])))[:32]
			everything := bytes.Join(slices.Concat(slices.Collect(maps.Values(seen))...), nil)
			for _, hidden := range [][]byte{signature.Reveal(), []byte(text), passSecret, l.Token.Reveal()[:40]} {
				if bytes.Contains(everything, hidden[len(hidden)-16:]) {
					t.Errorf("%s: the member has seen a credential of %d bytes", algorithm, len(hidden))
				}
			}

			request := new(wire.Endorse)
			w.Must(wire.Unmarshal(seen[kindEndorse][0], request, 0))
			w.wantReason("the JWT as seen", w.try(string(request.UnsignedJwt)+"."), dsv.ReasonSignature)
			generation := auth.NewToken()
			pass := crypt.Must(auth.ParsePass(request.Pass))
			pass.Key = generation.Public()
			request.Pass = pass.Bytes()
			_, err = other.Logins.Endorse(t.Context(), member.ID, request)
			w.wantReason("the proof for another key", err, dsv.ReasonSignature)

			fetch := new(wire.Fetch)
			w.Must(wire.Unmarshal(seen[kindFetch][0], fetch, 0))
			w.works(l.Token) // So every node remembers the chain.
			_, err = other.Peers.Serve(t.Context(), member.ID, kindFetch, seen[kindFetch][0])
			w.wantKind(err, dsv.KindUnavailable)
			chain := crypt.Must(auth.ParseChain(fetch.Proof.Chain))
			w.wantKind(w.read(other, chain.Text(generation.Secret, 3)), dsv.KindUnauthenticated)

			impostor := auth.NewSigner(w.Config().ClusterID, generation)
			impostor.Chain = chain
			child, childSecret, err := impostor.Child("", auth.Link{ExpiresMicros: chain.ExpiresMicros()})
			w.Must(err)
			w.wantRefused(child.Text(childSecret, 3), dsv.KindUnauthenticated)
			w.wantKind(member.Logins.Revoke(t.Context(), impostor, impostor.Chain), dsv.KindUnavailable)
			w.works(l.Token)
		})
	}
}

func TestFewerThanKMembersMakeNoToken(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		genuine := w.signer(w.login(0).Token).Chain
		generation := auth.NewToken()
		pass := *genuine.Pass
		pass.Key = generation.Public()
		by := func(i int) auth.Endorsement {
			id := w.Nodes[i].Rep.Identity
			return auth.NewEndorsement(id.ID(), id.Endorse(pass.Bytes()))
		}
		token := func(endorsements ...auth.Endorsement) dsv.Secret {
			return auth.NewChain(auth.Chain{Pass: &pass, Endorsements: endorsements}).Text(generation.Secret, 3)
		}
		formerStore := by(0)
		w.restart(0, (*core.Node).Crash)
		relabelled := by(1)
		relabelled.Hint = by(2).Hint

		for _, more := range [][]auth.Endorsement{nil, {by(0), by(1)}, {formerStore}, {relabelled}, {{}}, genuine.Endorsements[:3]} {
			made := token(slices.Concat([]auth.Endorsement{by(0), by(1)}, more)...)
			w.wantRefused(made, dsv.KindUnavailable)
			w.wantKind(w.Nodes[0].Logins.Revoke(t.Context(), w.signer(made), w.signer(made).Chain), dsv.KindUnavailable)
		}
		w.works(token(by(0), by(1), by(2)))
	})
}

func TestARemovedMemberNoLongerCounts(t *testing.T) {
	withWorldOptions(t, core.Options{Nodes: 6}, func(t *testing.T, w *world) {
		spare := slices.IndexFunc(w.Nodes, func(n *core.Node) bool { return n.Rank(secret.NS) < 0 })
		w.Cut(spare, (spare+1)%6)
		w.Cut(spare, (spare+2)%6)
		w.Cut(spare, (spare+3)%6)
		l := w.login(spare)
		removed := w.Nodes[spare]
		removed.Stop()
		w.works(l.Token)

		w.ActivateConfig(w.Config().RemoveMember(removed.ID), 0, commitlog.Control)
		time.Sleep(time.Second)
		holder := (spare + 1) % 6
		w.wantKind(w.read(w.Nodes[holder], l.Token), dsv.KindUnauthenticated)
		w.wantKind(w.queryHolder(holder, w.signer(l.Token)), dsv.KindUnavailable)
	})
}

// The gateway has a genuine JWT here, and a proof for whatever it asks.
func TestMembersCheckWhatTheGatewayAsks(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		genuine := *w.signer(w.login(0).Token).Chain.Pass
		key := crypt.Must(jwt.ParseKeySet([]byte(w.issuer.JWKS()), jwt.UseSignature)).Keys[0]
		same := func(*auth.Pass) {}
		skewed := func(d time.Duration) func(*auth.Pass) {
			return func(p *auth.Pass) { p.ExpiresMicros = time.Now().Add(ttl + d).UnixMicro() }
		}
		for name, tt := range map[string]struct {
			claims issuer.Claims
			change func(*auth.Pass)
			want   dsv.Code
		}{
			"honest":              {nil, same, ""},
			"clock ahead":         {nil, skewed(time.Minute), ""},
			"clock behind":        {nil, skewed(-time.Minute), ""},
			"too long":            {nil, skewed(time.Minute + time.Second), dsv.ReasonNotYetValid},
			"ended":               {nil, skewed(-ttl), dsv.ReasonExpired},
			"renewable":           {nil, func(p *auth.Pass) { _, p.Lease = periodic.ForPass(time.Now()) }, dsv.ReasonNotYetValid},
			"other name":          {nil, func(p *auth.Pass) { p.Name = "repo:acme/other" }, dsv.ReasonClaim},
			"its replica":         {issuer.Claims{"job_id": "7"}, func(p *auth.Pass) { p.Replica = "7" }, ""},
			"other replica":       {issuer.Claims{"job_id": "7"}, func(p *auth.Pass) { p.Replica = "8" }, dsv.ReasonClaim},
			"other role":          {nil, func(p *auth.Pass) { p.RoleID = p.BindingID }, dsv.ReasonUnknownBinding},
			"future binding":      {nil, func(p *auth.Pass) { p.BindingRevision++ }, dsv.ReasonUnknownBinding},
			"future issuer":       {nil, func(p *auth.Pass) { p.IssuerRevision++ }, dsv.ReasonUnknownBinding},
			"future settings":     {nil, func(p *auth.Pass) { p.SettingsRevision = 1<<64 - 1 }, dsv.CodeNotReady},
			"expired JWT":         {issuer.Claims{"exp": 1}, same, dsv.ReasonExpired},
			"other audience":      {issuer.Claims{"aud": "other"}, same, dsv.ReasonAudience},
			"other iss":           {issuer.Claims{"iss": "other"}, same, dsv.ReasonIssuer},
			"claim does not bind": {issuer.Claims{"ref_protected": false}, same, dsv.ReasonClaim},
		} {
			pass := genuine
			tt.change(&pass)
			token, signature, err := jwt.Parse([]byte(w.issuer.Sign(job.With(tt.claims))))
			w.Must(err)
			_, err = w.Nodes[1].Logins.Endorse(t.Context(), "n1", &wire.Endorse{
				Pass:        pass.Bytes(),
				UnsignedJwt: token.Unsigned,
				Key:         key.Fingerprint[:],
				Proof:       key.Prove(token, signature, jwt.Context{Cluster: w.Config().ClusterID, Pass: pass.Bytes()}),
			})
			w.wantReason(name, err, tt.want)
		}
	})
}

func TestHoldersCheckTheAuthorOfAWrite(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		l := w.login(0)
		for _, change := range []func(*auth.Caller, *auth.Signer){
			func(c *auth.Caller, _ *auth.Signer) { c.ID = auth.LoginPrefix + strings.Repeat("a", 26) },
			func(_ *auth.Caller, s *auth.Signer) { s.Chain.Pass.Name = "somebody else" }, // The encoded chain stays.
		} {
			s := w.Nodes[0].As(l.Token)
			s.Signer = w.signer(l.Token)
			change(s.Caller, s.Signer)
			_, err := w.write(s, core.Path("shop/dev", "NEW"), "")
			w.wantKind(err, dsv.KindUnavailable)
		}
	})
}

func TestFalseEndorsementsSpoilNoPass(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		for _, n := range w.Nodes[1:3] {
			n.AlterResponse.Set(func(kind byte, answer []byte) []byte {
				if kind == kindEndorse {
					return wire.Marshal(&wire.Endorsement{Signature: make([]byte, ed25519.SignatureSize)})
				}
				return answer
			})
		}
		l := w.login(0)
		w.works(l.Token)
		if count := len(w.signer(l.Token).Chain.Endorsements); count != 3 {
			t.Errorf("%d endorsements", count)
		}
	})
}
