package e2e_test

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
)

func TestEveryWayInGivesTheEnvironmentOfTheModel(t *testing.T) {
	const seeds, steps = 6, 30
	var refusals sync.Map
	t.Run("histories", func(t *testing.T) {
		for root, connect := range map[string]func(testing.TB) *client.Client{"open": ordinary, "safe": endToEnd} {
			for seed := range uint64(seeds) {
				t.Run(fmt.Sprint(root, "-", seed), func(t *testing.T) {
					t.Parallel()
					h := newHistory(newShop(t, connect(t), root), seed)
					for range steps {
						h.step()
						for _, outcome := range h.check() {
							refusals.Store(outcome, true)
						}
					}
				})
			}
		}
	})
	for _, refusal := range []string{refusedForFault, refusedForRights, refusedForList, refusedAsUnused} {
		if _, wasSeen := refusals.Load(refusal); !wasSeen {
			t.Errorf("no history has the outcome %q", refusal)
		}
	}
}

// history makes each random change both in the cluster and in the model.
type history struct {
	*shop
	random *rand.Rand
	model  layersModel
	ways   []wayIn
	played []string
}

func newHistory(s *shop, seed uint64) *history {
	h := &history{shop: s, random: rand.New(rand.NewPCG(seed, 0))}
	h.model.secrets = map[dsv.Path]modelSecret{}
	h.model.records = map[dsv.Namespace][]dsv.Namespace{}
	h.grant(s.base, s.team, s.own)
	return h
}

func pick[T any](h *history, choices ...T) T { return choices[h.random.IntN(len(choices))] }

func shortName(ns dsv.Namespace) string { return path.Base(ns.String()) }

func (h *history) note(what string, layers ...dsv.Namespace) {
	h.played = append(h.played, what+" "+strings.Join(lists.Map(layers, shortName), ","))
}

func (h *history) anyList() []dsv.Namespace {
	both := []dsv.Namespace{h.base, h.team}
	return pick(h, nil, both[:1], both[1:], both, both, []dsv.Namespace{h.team, h.base})
}

func (h *history) anyPath() dsv.Path {
	return in(pick(h, h.base, h.team, h.own), pick(h, modelKeys...))
}

func (h *history) step() {
	switch h.random.IntN(16) {
	case 0, 1:
		h.record(h.own, h.anyList())
	case 2:
		pick(h, h.unrecord, h.recordTeam)()
	case 3:
		h.grant(append(slices.Clone(h.anyList()), h.own)...)
	default:
		h.changeSecret(h.anyPath())
	}
}

func (h *history) changeSecret(p dsv.Path) {
	changes := []func(dsv.Path){h.store}
	switch secret := h.model.secrets[p]; secret.fate {
	case neverStored:
		changes = append(changes, h.store, h.store, h.store, h.store, h.store, h.expire)
	case live:
		changes = append(changes, h.delete, h.delete, h.destroy, h.purge, h.moveAway, h.moveAway)
	case expired:
		changes = append(changes, h.delete, h.delete, h.purge)
	case deleted:
		changes = append(changes, h.destroy, h.purge)
	case destroyed:
		changes = append(changes, h.store, h.purge)
	}
	pick(h, changes...)(p)
}

func (h *history) become(p dsv.Path, what string, f fate) {
	h.note(what+" "+p.Key.String(), p.NS)
	secret := h.model.secrets[p]
	secret.fate = f
	h.model.secrets[p] = secret
}

func (h *history) ok(_ any, err error) {
	h.Helper()
	if err != nil {
		h.Fatalf("%v, after: %s", err, strings.Join(h.played, "; "))
	}
}

func (h *history) newValue(p dsv.Path) dsv.Secret {
	value := fmt.Sprint(shortName(p.NS), len(h.played))
	h.model.secrets[p] = modelSecret{value: value, writes: h.model.secrets[p].writes + 1}
	return text(value)
}

func (h *history) store(p dsv.Path) {
	value := h.newValue(p)
	h.become(p, "put", live)
	h.ok(h.c.Put(h.Context(), p, value, nil))
}

func (h *history) expire(p dsv.Path) {
	value := h.newValue(p)
	h.become(p, "expire", expired)
	written, err := h.c.Put(h.Context(), p, value, &client.WriteOptions{TTL: time.Second})
	h.ok(nil, err)
	time.Sleep(time.Until(written.Expires.Time))
}

func (h *history) delete(p dsv.Path) {
	h.become(p, "delete", deleted)
	h.ok(h.c.Delete(h.Context(), p, nil))
}

func (h *history) destroy(p dsv.Path) {
	h.become(p, "destroy", h.unlessDeleted(p, destroyed, deleted))
	h.ok(h.c.DestroyAll(h.Context(), p, nil))
}

func (h *history) purge(p dsv.Path) {
	h.become(p, "purge", h.unlessDeleted(p, purged, purgedAfterDelete))
	h.model.follow(p, dsv.Path{})
	h.ok(h.c.Purge(h.Context(), p, nil))
}

func (h *history) unlessDeleted(p dsv.Path, usual, afterDelete fate) fate {
	if h.model.secrets[p].fate == deleted {
		return afterDelete
	}
	return usual
}

// moveAway moves a secret of one version to a name that is new, in any layer or outside them. Others get a new value.
func (h *history) moveAway(p dsv.Path) {
	outside := must(dsv.ParseNamespace(path.Dir(h.own.String()) + "/outside"))
	targets := lists.Map([]dsv.Namespace{h.base, h.team, h.own, outside}, func(ns dsv.Namespace) dsv.Path {
		return dsv.Path{NS: ns, Key: p.Key}
	})
	targets = slices.DeleteFunc(targets, func(to dsv.Path) bool { return h.model.secrets[to].fate != neverStored })
	secret := h.model.secrets[p]
	if secret.writes > 1 || len(targets) == 0 {
		h.store(p)
		return
	}
	to := pick(h, targets...)
	h.note("move "+p.Key.String(), p.NS, to.NS)
	h.move(p, to)
	h.model.follow(p, to)
	h.model.secrets[to] = secret
	h.model.secrets[p] = modelSecret{fate: moved, writes: secret.writes, movedTo: to}
}

func (h *history) record(ns dsv.Namespace, inherits []dsv.Namespace) {
	h.note("inherit", append(slices.Clone(inherits), ns)...)
	_, err := h.c.SetInherits(h.Context(), ns, dsv.InheritsRequest{Inherits: inherits}, nil)
	isMisspelt := !h.model.isNew(ns) && slices.ContainsFunc(inherits, h.model.isNew)
	if h.model.locksOut(ns, inherits) && !isMisspelt {
		wantError(h.T, err, dsv.CodeReadersLockedOut)
		return
	}
	if isMisspelt {
		wantError(h.T, err, dsv.CodeUnusedLayer)
		return
	}
	h.ok(nil, err)
	h.model.records[ns] = inherits
}

// recordTeam makes a lower layer an environment of its own.
func (h *history) recordTeam() { h.record(h.team, nil) }

func (h *history) unrecord() {
	h.note("remove the record", h.own)
	h.ok(h.c.SetInherits(h.Context(), h.own, dsv.InheritsRequest{Remove: true}, nil))
	delete(h.model.records, h.own)
}

// grant makes the token with which all further reads are made.
func (h *history) grant(readable ...dsv.Namespace) {
	h.note("grant", readable...)
	h.model.readers = append(h.model.readers, readable)
	request := auth.TokenRequest{
		Name:     fmt.Sprint(path.Base(path.Dir(h.own.String())), "-", len(h.model.readers)),
		Prefixes: lists.Map(readable, dsv.Namespace.String),
		Verbs:    []string{"read", "list"},
		EndToEnd: h.c.EndToEnd(),
	}
	h.ways = waysIn(h.T, must(started.MakeToken(h.Context(), request)), request.EndToEnd)
}

// check compares all ways in with the model, without and with a list of layers. It returns the model's outcomes.
func (h *history) check() (outcomes []string) {
	hasRecords := len(h.model.records) > 0
	key := pick(h, modelKeys...)
	for _, given := range [][]dsv.Namespace{nil, h.anyList()} {
		for _, way := range h.ways {
			if len(given) > 0 && way.takesNoList || hasRecords && way.knowsNoRecord {
				continue
			}
			q := question{ns: h.own, given: given}
			if way.readsOneKey {
				q.only = key
			}
			want := h.model.read(q.ns, q.given, q.only)
			outcomes = append(outcomes, want)
			if way.failsAlike && !strings.Contains(want, "=") {
				want = refusedForFault
			}
			if got := way.read(h.Context(), q); got != want {
				h.Errorf("%s of %q with the list %v gives %q, and the model %q, after: %s",
					way.name, q.only, lists.Map(given, shortName), got, want, strings.Join(h.played, "; "))
			}
		}
	}
	if h.Failed() {
		h.FailNow()
	}
	return outcomes
}
