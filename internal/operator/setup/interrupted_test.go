package setup

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/faults"
)

func noFault(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func commandIn(t *testing.T, l Layout, out io.Writer) *Runner {
	return &Runner{Options: Options{Dir: l.Dir}, lay: l, t: stored(t, l), out: out}
}

// rebuildIn returns a plain rebuild in the directory of r.
func rebuildIn(r *Runner) *rebuild { return &rebuild{dir: r} }

// interrupt does enforce up to and including remember: the append of the CONFIG fails.
func interrupt(t *testing.T, l Layout, command string, change func(*Runner, meta.Config) meta.Config) {
	r := commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	log, err := r.openLog(t.Context(), command, nil)
	noFault(t, err)
	defer log.close()
	before := log.found.config
	next := change(r, before)
	next.Salt = salt(key, before)
	pb, err := next.Sign(key, before)
	noFault(t, err)
	claim := &auth.Setting{Type: claimType, Id: command, Value: next.Sum[:]}
	auth.SignAs(auth.Operator, key, before.ID(), claim)
	noFault(t, appendSetting(t.Context(), log.Log, claim))
	noFault(t, r.remember(append(slices.Clip(log.found.configs), pb)))
}

func nodeOfTheFirstDay(r *Runner) []*reported {
	first, _ := base64.StdEncoding.DecodeString(r.t.Config)
	return []*reported{{Report: recovery.Report{Configs: [][]byte{first}, Places: make([]meta.Place, r.t.Log.Partitions+1)}}}
}

// makeAnew leaves the log as a finished log rebuild --close does.
func makeAnew(t *testing.T, l Layout) {
	ctx, r := t.Context(), commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	old, err := r.openLog(ctx, "test", nil)
	noFault(t, err)
	defer old.close()
	cfg, err := old.w.logConfig(ctx)
	noFault(t, err)
	var n newLog
	n.configs, n.now, err = rebuildIn(r).closedChain(nodeOfTheFirstDay(r), key)
	noFault(t, err)
	noFault(t, n.begin(ctx, cfg, key))
	defer n.Close()
	noFault(t, r.remember(n.configs))
	noFault(t, appendConfig(ctx, old.Log, n.configs[1], old.Partitions()...))
	piece, next := &metapb.State{}, n.now
	next.Generation = n.cfg.Generation
	for range n.Partitions() {
		next.Places = append(next.Places, meta.Place{Next: 1, Sum: [32]byte(meta.ChainSum(meta.RowsSum(piece), nil))})
	}
	pb, err := next.Sign(key, n.now)
	noFault(t, err)
	for _, c := range append(n.configs, pb) {
		noFault(t, appendConfig(ctx, n.Log, c, n.Partitions()...))
	}
	noFault(t, appendSetting(ctx, n.Log, recovery.Filled(next, key, n.cfg.Key, false)))
	body, err := meta.Encode(&metapb.Record{Body: &metapb.Record_State{State: piece}})
	noFault(t, err)
	noFault(t, appendOne(ctx, n.Log, body, commitlog.Control))
}

// A command that was interrupted before it sent its CONFIG can be run again, also in a later log.
func TestRunAgain(t *testing.T) {
	for _, anew := range []bool{false, true} {
		t.Run(fmt.Sprint("anew=", anew), func(t *testing.T) {
			l := begin(t)
			do(t, Options{Dir: l.Dir})
			if anew {
				makeAnew(t, l)
			}
			noFault(t, replaceMember(t.Context(), l.Dir, "n3", l.OperatorKey(1), io.Discard)) // the log works
			n6 := Node{ID: "n6", Host: "127.0.0.1", Ports: Ports{API: 7600}}
			interrupt(t, l, "dsvctl member add n6", func(r *Runner, c meta.Config) meta.Config {
				c = c.Add("n6", nil)
				noFault(t, r.addMember(&c, n6))
				return c
			})
			if err := changeMembers(t.Context(), l.Dir, l.OperatorKey(1), MemberChange{New: n6}, io.Discard); err != nil {
				t.Errorf("run again: %v", err)
			}
		})
	}
}

// A removal that no node has read may not be safe any more. No new log brings it into force.
func TestANewLogRemovesNobodyUnasked(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	ch := MemberChange{Old: "n1", New: Node{ID: "n6", Host: "127.0.0.1", Ports: Ports{API: 7600}}, Gone: true}
	interrupt(t, l, ch.command(), func(r *Runner, c meta.Config) meta.Config {
		next, _, err := plan(c, ch, nil)
		noFault(t, err)
		noFault(t, r.addMember(&next, ch.New))
		return next.Retire("n1")
	})
	r := commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	if _, _, err := rebuildIn(r).closedChain(nodeOfTheFirstDay(r), key); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("got %v", err)
	}
	noFault(t, os.Remove(l.known()))
	if _, now, err := rebuildIn(r).closedChain(nodeOfTheFirstDay(r), key); err != nil || now.Removed != nil {
		t.Errorf("once the change is given up: %v are removed, %v", now.Removed, err)
	}
}

func TestInitOnAnEmptiedLaterLog(t *testing.T) {
	l, b := beginWithBroker(t)
	do(t, Options{Dir: l.Dir})
	makeAnew(t, l)
	noFault(t, replaceMember(t.Context(), l.Dir, "n3", l.OperatorKey(1), io.Discard))
	noFault(t, errors.Join(b.Fake().DeleteTopic("prod.log"), b.Fake().DeleteTopic("prod.control"))) // as docs/runbooks/log-rebuild-refused.md says
	noFault(t, errors.Join(faults.Recreate(b, "prod.log.1"), faults.Recreate(b, "prod.control.1")))
	var out strings.Builder
	if err := Run(t.Context(), Options{Dir: l.Dir}, &out); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("got %v\n%s", err, &out)
	}
}

// A run that broke off has left the CONFIG of its log behind. If a node tells of it, the tool takes neither side, unless
// the others or the directory know that log, too.
func TestOneNodeBringsNoLog(t *testing.T) {
	l := begin(t)
	r := commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	all, closed, err := rebuildIn(r).closedChain(nodeOfTheFirstDay(r), key)
	noFault(t, err)
	next := closed
	next.Generation, next.Places = 1, slices.Repeat([]meta.Place{{Next: 1}}, next.Partitions+1)
	pb, err := next.Sign(key, closed)
	noFault(t, err)
	later := meta.WriteChain(append(all, pb))
	goesOn := func(honest, telling int) bool {
		var nodes []*reported
		for i := range honest + telling {
			if nodes = append(nodes, nodeOfTheFirstDay(r)...); i >= honest {
				nodes[i].Configs = later
			}
		}
		return rebuildIn(r).checkSameLog(nodes) == nil
	}
	if goesOn(2, 1) || goesOn(1, 2) || !goesOn(2, 3) || !goesOn(0, 1) || !goesOn(0, 0) {
		t.Errorf("it goes on with 1 of 3: %v, 2 of 3: %v, 3 of 5: %v, 1 of 1: %v", goesOn(2, 1), goesOn(1, 2), goesOn(2, 3), goesOn(0, 1))
	}
	noFault(t, r.remember(append(all, pb)))
	if !goesOn(2, 1) {
		t.Error("the directory knows that log, and it does not go on")
	}
}

// The CONFIG of a run that broke off counts in any log of its number. So that number is not taken again, also when its
// topics are gone.
func TestANumberIsTakenOnce(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	noFault(t, os.WriteFile(l.used(), []byte("1\n"), 0o600))
	r := commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	old, err := r.openLog(ctx, "test", nil)
	noFault(t, err)
	defer old.close()
	cfg, err := old.w.logConfig(ctx)
	noFault(t, err)
	next := newLog{now: old.found.config}
	next.used, err = r.usedGeneration()
	noFault(t, errors.Join(err, next.begin(ctx, cfg, key)))
	defer next.Close()
	if next.cfg.Generation != 2 {
		t.Errorf("it begins log %d", next.cfg.Generation)
	}
}

// A change that no node has read was given up. Somebody has read its CONFIG in the old log, and copies it into
// the new one before the tool writes there. That partition would take no write any more, and no later log its state.
func TestAChangeThatWasGivenUpInANewLog(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	ctx, r := t.Context(), commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	old, err := r.openLog(ctx, "test", nil)
	noFault(t, err)
	defer old.close()
	cfg, err := old.w.logConfig(ctx)
	noFault(t, err)
	change := old.found.config.Add("n6", make([]byte, 32))
	givenUp, err := change.Sign(key, old.found.config)
	noFault(t, err)
	for _, into := range [][]dsv.Partition{{0}, {commitlog.Control}, nil} {
		var n newLog
		n.configs, n.now, err = rebuildIn(r).closedChain(nodeOfTheFirstDay(r), key)
		noFault(t, err)
		noFault(t, n.begin(ctx, cfg, key))
		noFault(t, appendConfig(ctx, n.Log, givenUp, into...))
		if err := n.fill(ctx, n.configs[0], nil, make([][]*reported, 1)); (dsv.KindOf(err) == dsv.KindConflict) != (into != nil) || into == nil && err != nil {
			t.Errorf("with a copy in %v: %v", into, err)
		}
		noFault(t, n.Close())
	}
}
