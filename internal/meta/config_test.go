package meta

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
)

func TestFirstConfig(t *testing.T) {
	w := bareWorld(t)
	for name, edit := range map[string]func(*Config){
		"no cluster":  func(c *Config) { c.Cluster = "" },
		"no members":  func(c *Config) { c.Members = nil },
		"few members": func(c *Config) { c.Members, c.MemberKeys = c.Members[:4], c.MemberKeys[:4] },
		"many members": func(c *Config) {
			for i := range 250 {
				c.Members, c.MemberKeys = append(c.Members, dsv.NodeID(fmt.Sprintf("x%03d", i))), append(c.MemberKeys, c.MemberKeys[0])
			}
		},
		"unsorted":     func(c *Config) { c.Members[0], c.Members[1] = c.Members[1], c.Members[0] },
		"doubled":      func(c *Config) { c.Members[1] = c.Members[0] },
		"bad member":   func(c *Config) { c.Members[0] = "N1" },
		"a key less":   func(c *Config) { c.MemberKeys = c.MemberKeys[1:] },
		"a short key":  func(c *Config) { c.MemberKeys[0] = c.MemberKeys[0][1:] },
		"no operators": func(c *Config) { c.Operators = nil },
		"k 1":          func(c *Config) { c.Q.K = 1 },
		"w = k":        func(c *Config) { c.Q.W = 3 },
		"w > n":        func(c *Config) { c.Q.W = 6 },
		"n huge":       func(c *Config) { c.Q.N = 1<<32 - 1 },
		"0 partitions": func(c *Config) { c.Partitions = 0 },
		"65536":        func(c *Config) { c.Partitions = 65536 },
	} {
		t.Log(name)
		c := fiveOfThree
		c.Members, c.MemberKeys = slices.Clone(c.Members), slices.Clone(c.MemberKeys)
		edit(&c)
		w.voided(VoidMalformed, must(c.Sign(keyOf("operator-1"), Config{}))(t))
	}
	w.voided(VoidSignature, must(w.cfg.Sign(keyOf("a stranger"), Config{}))(t))
	eff := w.do(first(&w.cfg))
	if eff.Void != "" || eff.Config == nil || !cmp.Equal(*eff.Config, w.cfg) || !eff.Head.Configured || len(w.cfg.ClusterID) != 64 {
		t.Fatalf("got %+v", eff)
	}
	w.voided(VoidEpoch, first(&w.cfg))

	w = bareWorld(t)
	w.p = 1 // a partition that CONFIG does not count is never configured
	w.voided(VoidMalformed, first(&w.cfg))
}

// One of two operators replaces the other; who was replaced can do nothing any more.
func TestNextConfig(t *testing.T) {
	w := newWorld(t)
	one := w.cfg
	next := func(before Config, by string, edit func(*Config)) (Config, *metapb.Config) {
		c := before
		edit(&c)
		return c, must(c.Sign(keyOf(by), before))(t)
	}
	replace := func(c *Config) { c.Operators = [][]byte{publicOf("operator-1"), publicOf("operator-3")} }
	void := func(reason, by string, edit func(*Config)) {
		t.Helper()
		_, pb := next(one, by, edit)
		w.voided(reason, pb)
	}
	void(VoidSignature, "operator-3", replace) // not by whom it brings in
	void(VoidSignature, "n1", replace)
	void(VoidConfigured, "operator-1", func(c *Config) { c.Cluster = "other" })
	void(VoidConfigured, "operator-1", func(c *Config) { c.Q.N, c.Holders = 6, nil })
	void(VoidConfigured, "operator-1", func(c *Config) { c.Partitions, c.Holders = 2, nil })

	two, pb := next(one, "operator-1", replace)
	_, late := next(one, "operator-2", func(c *Config) { c.Operators = [][]byte{publicOf("operator-2")} })
	if eff := w.do(pb); eff.Void != "" || !cmp.Equal(*eff.Config, two) || two.ClusterID != one.ClusterID {
		t.Fatalf("got %+v", eff)
	}
	w.voided(VoidEpoch, late) // of two operators one wins
	_, again := next(two, "operator-2", replace)
	w.voided(VoidSignature, again)
	elsewhere, _ := next(one, "operator-1", func(*Config) {})
	_, forked := next(elsewhere, "operator-1", replace)
	w.voided(VoidSignature, forked) // it follows another CONFIG

	// A member's key can change too, and then signs its next JOIN.
	three, pb := next(two, "operator-3", func(c *Config) {
		c.MemberKeys = slices.Clone(c.MemberKeys)
		c.MemberKeys[0] = publicOf("new n1")
	})
	if eff := w.do(pb); eff.Void != "" {
		t.Fatal(eff.Void)
	}
	w.voided(VoidSignature, w.join("n1", 2, 101))
	if eff := w.do(NewJoin(one.ClusterID, 0, "n1", 2, storeKeys(101), keyOf("new n1"))); eff.Void != "" {
		t.Fatal(eff.Void)
	}
	w.read(func(tx store.Txn) {
		if c, ok, err := ReadConfig(tx, 0); err != nil || !ok || !cmp.Equal(c, three) {
			t.Fatalf("config %+v %v %v", c, ok, err)
		}
	})
}

// A field that this version does not know could decide something for a later one.
func TestConfigOfALaterVersion(t *testing.T) {
	w := bareWorld(t)
	pb := first(&w.cfg)
	doc := new(metapb.ConfigDocument)
	must(0, proto.Unmarshal(pb.Document, doc))(t)
	doc.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
	pb.Document = must(proto.Marshal(doc))(t)
	w.voided(VoidMalformed, pb)
}

// A node stops in front of what only a later version understands, if the operator says so and nobody else.
func TestTooOld(t *testing.T) {
	w := newWorld(t)
	sign := func(by string, before Config) *metapb.Config {
		later := before
		later.Level, later.Software = format.Newest+1, "dsv v9"
		pb := must(later.Sign(keyOf(by), before))(t)
		doc := new(metapb.ConfigDocument)
		must(0, proto.Unmarshal(pb.Document, doc))(t)
		doc.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
		pb.Document = must(proto.Marshal(doc))(t)
		pb.Signature = proof.Sign(keyOf(by), proof.Config, before.ClusterID, before.sum(), pb.Document)
		return pb
	}
	w.voided(VoidSignature, sign("n1", w.cfg))
	for signer, want := range map[string]string{"n1": VoidSignature, "operator-1": ""} {
		if c, void := acceptUpTo(format.Newest+1, w.cfg, sign(signer, w.cfg)); void != want || len(c.Holders) != w.cfg.Partitions {
			t.Errorf("a client finds the CONFIG of %s void for %q, with the holders %v", signer, void, c.Holders)
		}
	}
	old := w.cfg
	old.Epoch++
	w.voided(VoidEpoch, sign("operator-1", old))
	before := w.head()
	w.read(func(tx store.Txn) {
		in := Input{Partition: w.p, Offset: before.Offset + 1, AppendTime: w.now, Record: record(sign("operator-1", w.cfg))}
		if _, err := NewApplier(tx).Apply(in); !errors.Is(err, ErrTooOld) || !strings.Contains(err.Error(), "dsv v9") {
			t.Fatalf("got %v", err)
		}
	})

	// The level does not fall, and what it does not cover is void.
	next := w.cfg
	next.Level = 0
	w.voided(VoidMalformed, must(next.Sign(keyOf("operator-1"), w.cfg))(t))
	next = w.cfg
	next.Level++
	if _, void := Accept(next, must(w.cfg.Sign(keyOf("operator-1"), next))(t)); void != VoidConfigured {
		t.Fatalf("void %q", void)
	}
}

// The operator has signed the CONFIG of a log that was given up. Whoever has read it there appends it here: it does
// not count.
func TestConfigOfAnotherLog(t *testing.T) {
	w := newWorld(t)
	made := func(generation int) *metapb.Config {
		c := w.cfg
		c.Generation, c.Starts = generation, []LogStart{{Next: 1}, {Next: 1}}
		return must(c.Sign(keyOf("operator-1"), w.cfg))(t)
	}
	w.voided(VoidMalformed, made(1))
	w.off = 2*dsv.LogPlaces - 1
	w.voided(VoidMalformed, made(1))
	if eff := w.do(made(2)); eff.Void != "" {
		t.Fatal(eff.Void)
	}
}
