package reference

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

func TestRandomProtection(t *testing.T) {
	a := newAuthorAt(1, format.Protected.Since())
	a.protect(120)
	mustHaveSeen(t, agree(t, a.log).Seen, meta.VoidMalformed, meta.VoidConfigured)
	if len(a.m.config.Protected) < 2 {
		t.Errorf("only %q is protected", a.m.config.Protected)
	}
}

func TestProtectionIsVoidBelowItsLevel(t *testing.T) {
	a := newAuthorAt(1, format.Protected.Since()-1)
	a.protect(10)
	mustHaveSeen(t, agree(t, a.log).Seen, meta.VoidMalformed)
	if len(a.m.config.Protected) > 0 {
		t.Errorf("%q is protected", a.m.config.Protected)
	}
}

// protect signs CONFIGs by hand, since meta.Config.Sign would correct their lists.
func (a *author) protect(count int) {
	for range count {
		d := proto.CloneOf(a.m.config)
		d.Epoch++
		prefix := fmt.Sprint("p", a.IntN(9), pick(a, "", "/a", "/a/b", "-a"))
		d.Protected = a.config.Protected.With(prefix)
		addMany := func(count, length int) {
			for i := range count {
				d.Protected = append(d.Protected, fmt.Sprint("z", 100+i, strings.Repeat("/z", length/2)))
			}
		}
		a.sometimes(2,
			func() { d.Protected = d.Protected[1:] },
			func() { d.Protected[0] += "/narrower" },
			func() { d.Protected = append(d.Protected, pick(a, prefix, prefix+"/c", "z z", "z/", "")) },
			func() { slices.Reverse(d.Protected) },
			func() { addMany(64, 0) },
			func() { addMany(40, 110) })
		record := &metapb.Config{Document: marshal(d)}
		record.Signature = proof.Sign(a.keys[string(d.Operators[0])], proof.Config, a.config.ClusterID, a.config.Sum[:], record.Document)
		if a.add(&metapb.Record{Body: &metapb.Record_Config{Config: record}}) {
			a.config, _ = meta.Accept(a.config, record)
		}
	}
}
