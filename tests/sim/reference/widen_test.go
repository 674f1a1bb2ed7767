package reference

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// changeField gives one field of a binding a random value.
func (a *author) changeField(b *dsv.Binding) {
	values := pick(a, []string{"a"}, []string{"b"}, []string{"a", "b"})
	pick(a,
		func() { b.Roles = values },
		func() { b.Audiences = values },
		func() { b.Claims["sub"] = values },
		func() { b.Claims["team"] = values },
		func() { delete(b.Claims, "team") },
		func() { b.Claims["event_name"] = pick(a, []string{"push"}, []string{"issues"}, []string{"issue*"}) },
		func() { delete(b.Claims, "event_name") },
		func() { b.NameClaim = pick(a, "", "sub", "name") },
		func() { b.Variables = pick(a, nil, nil, map[string]string{"team": "team"}) },
		func() { b.TTLSeconds = pick[int64](a, 60, 120) },
		func() { b.PeriodSeconds = pick[int64](a, 0, 0, 60) },
		func() { b.MaxTTLSeconds = pick[int64](a, 0, 0, 120, 600) },
		func() { b.MaxAgeSeconds = pick[int64](a, 0, 60, 9000) },
	)()
}

// plantFields sets fields in a binding's setting that must have no effect there.
func plantFields(s *auth.Setting) {
	item := new(metapb.PolicyItem)
	read(s.Value, item)
	b := item.GetBinding()
	b.OldestRevision = 1
	if b.Role != "" {
		b.MaxTtlS = -1
		b.Periodic = true
	}
	s.Value = crypt.Must(proto.Marshal(item))
}

func TestRandomUpdatesOfABinding(t *testing.T) {
	for _, level := range []format.Level{format.KeptPasses.Since() - 1, format.KeptPasses.Since(), format.Events.Since()} {
		t.Run(fmt.Sprint(level), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { updateBindingAtRandom(t, level) })
		})
	}
}

func updateBindingAtRandom(t *testing.T, level format.Level) {
	c, a := core.New(t, core.Options{Level: level}), &author{Rand: rand.New(rand.NewPCG(2, 0))}
	node := c.Nodes[0]
	digests := map[int64][32]byte{}
	put := func(s *auth.Setting) *auth.Binding {
		at := c.Append(commitlog.Control, c.Signed(s))
		node.Applied(commitlog.Control, at)
		synctest.Wait()
		digests[at] = node.Rep.Partitions.Head(commitlog.Control).Digest
		return node.Rep.Partitions.Tokens().Policy().BindingNamed("a", "a")
	}
	name := auth.Item{Name: "a"}
	c.PutRole(name, core.Rules("a=read"))
	c.PutRole(auth.Item{Name: "b"}, core.Rules("b=read"))
	put(crypt.Must(auth.IssuerSetting(dsv.Issuer{PolicyItem: name, Kind: dsv.IssuerKubernetes, Issuer: "a", Keys: "{}"})))
	stored := put(crypt.Must(auth.BindingSetting(dsv.Binding{
		PolicyItem: name, Issuer: "a", Role: "a", Audiences: []string{"a"}, Claims: map[string][]string{"sub": {"a"}}, TTLSeconds: 60,
	})))
	widened := 0
	for range 250 {
		b := stored.Describe(node.Rep.Partitions.Tokens().Policy())
		for range 1 + a.IntN(2) {
			a.changeField(&b)
		}
		s := crypt.Must(auth.BindingSetting(b))
		a.sometimes(3, func() { plantFields(s) })
		stored = put(s)
		if stored.OldestRevision < stored.Revision {
			widened++
		}
		node.View(func(tx store.Txn) error {
			holds, err := control.IsApplied(tx, s)
			if holds != (stored.Revision == s.Revision) {
				t.Errorf("revision %d is stored, and whether %d holds is %v", stored.Revision, s.Revision, holds)
			}
			return err
		})
	}
	if (widened > 0) != (level.Has(format.KeptPasses)) {
		t.Errorf("%d updates have kept the passes", widened)
	}
	m := New(commitlog.Control, "")
	for _, r := range c.Records(commitlog.Control) {
		m.Apply(r)
		if want, ok := digests[r.Offset]; ok && want != m.Digest() {
			t.Fatalf("the node has another digest at %d; the reference has %v", r.Offset, m.items)
		}
	}
}
