package endtoend

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta/metapb"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/e2etest"
)

func TestReadsBesideAStagedPutWithoutTheLog(t *testing.T) {
	s := newSite(t, four)
	c := s.honest(t)
	h := newHand(t, s.View, s.pinned.Token)
	path, limited := newPath(), newPath()
	for _, p := range []dsv.Path{path, limited} {
		put(t, c, p, "v1")
		put(t, c, p, "v2")
	}
	_, err := c.SetMetadata(t.Context(), limited, dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(9))}}, nil)
	must(t, err)
	var drafts []draft
	for _, p := range []dsv.Path{path, limited} {
		drafts = append(drafts, h.seal(h.begin(t, p), "v3"))
	}
	for _, d := range drafts {
		h.answers(t, d.path) // All holders have then applied the same records.
	}
	must(t, s.StopLog())
	for _, d := range drafts {
		for rank, member := range h.Config.HoldersOf(d.path.NS) {
			body := protocol.Encode(protocol.Prepare{}, crypt.Must(proto.Marshal(d.prepare)), d.shards[rank])
			must(t, h.call(member, protocol.PathPrepare, body, new(metapb.Ack)))
		}
	}

	first := &dsv.ReadOptions{Version: 1}
	found, err := c.Get(t.Context(), path, first)
	if err != nil || string(found.Value.Reveal()) != "v1" {
		t.Errorf("version 1 is %q, %v", found.Value.Reveal(), err)
	}

	var offset atomic.Int64
	apart := behavior(func(x exchange) e2etest.Reply {
		a := x.truth()
		if a.Header.Get(protocol.HeaderApplied) != "" {
			a.Header.Set(protocol.HeaderApplied, strconv.FormatInt(offset.Add(1), 10))
		}
		return a
	})
	once := connect(t, s.once(), e2e.Transport{})
	failures := map[string]error{}
	_, failures["the latest version"] = once.Get(t.Context(), path, nil)
	_, failures["the last number"] = once.Get(t.Context(), path, &dsv.ReadOptions{Version: 2})
	_, failures["under a limit"] = once.Get(t.Context(), limited, first)
	_, failures["a list"] = once.List(t.Context(), path.NS, nil)
	_, failures["at different offsets"] = connect(t, s.once(), apart.transport()).Get(t.Context(), path, first)
	for name, err := range failures {
		if dsv.CodeOf(err) != dsv.CodeLogUnavailable {
			t.Errorf("%s: %v", name, err)
		} else if text := err.Error(); !strings.Contains(text, "a write to KEY") || !strings.Contains(text, "consistency=local") {
			t.Errorf("%s names no key or no way out: %v", name, err)
		}
	}
}
