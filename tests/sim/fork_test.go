package sim

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/long"
)

var forks = flag.Uint64("forks", 2, "how many seeds TestAForkedLog plays")

// The brokers show some nodes another log than the others, and take records in both. Meanwhile callers write, and
// nodes crash or lose a disk. Then one of the logs goes, and the operator does what the commands say.
// The status must tell of the fork. No secret from before may be lost, and a change that was acknowledged
// meanwhile only if dsvctl log rebuild names it. At the end the cluster is in sync.
func TestAForkedLog(t *testing.T) {
	long.Only(t)
	for s := *seed; s < *seed+*forks; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				f := &forked{rnd: rand.New(rand.NewPCG(s, 11)), secrets: map[string]*outcomes{}}
				q := pick(f.rnd, []dsv.Quorum{{N: 5, K: 3, W: 4}, {N: 5, K: 3, W: 4}, {N: 4, K: 2, W: 3}, {N: 7, K: 3, W: 5}})
				f.world = &world{options: options{quorum: q, partitions: 1, tls: true}}
				f.said = lockedWriter{new(sync.Mutex), new(bytes.Buffer)}
				f.build(t, dir, f.said)
				defer func() {
					if t.Logf("%v: %s", q, strings.Join(f.story, ", ")); t.Failed() || *logs {
						t.Log(f.told.String(), tail(f.said.b.String(), 20_000))
					}
				}()
				defer f.close()
				f.play()
			})
		})
	}
}

type forked struct {
	*world
	rnd     *rand.Rand
	story   []string
	said    lockedWriter // by the nodes
	told    bytes.Buffer // by dsvctl
	keys    []string
	secrets map[string]*outcomes
}

// outcomes are the values that a secret may have; "" is none.
type outcomes struct {
	kept  []string // if nothing is lost: the last that was acknowledged, and those of unknown outcome
	named []string // if dsvctl names it: also those since the fork
}

func (f *forked) say(a ...any) { f.story = append(f.story, fmt.Sprint(a...)) }

func (f *forked) play() {
	time.Sleep(5 * time.Second)
	for i := range 6 {
		key := fmt.Sprint("K1-", i)
		f.put(0, simPath(key), key)
		f.keys, f.secrets[key] = append(f.keys, key), &outcomes{kept: []string{key}, named: []string{key}}
	}
	if f.rnd.IntN(3) == 0 {
		f.say("trimmed")
		f.trimLog()
	}
	time.Sleep(3 * time.Second)
	var some []*slot
	for _, i := range f.rnd.Perm(len(f.nodes))[:1+f.rnd.IntN(len(f.nodes)-1)] {
		some = append(some, f.nodes[i])
		f.say(f.nodes[i].id, " forks")
	}
	end := f.fork(some, true)
	time.Sleep(time.Second)
	wiped := false
	for step := range 2 + f.rnd.IntN(10) {
		i := f.rnd.IntN(len(f.nodes))
		switch what := pick(f.rnd, []string{"write", "write", "write", "write", "write", "wait", "crash", "wipe", "ticks"}); {
		case what == "write":
			f.write(i, fmt.Sprint("step-", step))
			continue
		case what == "crash", what == "wipe" && !wiped:
			wiped = wiped || what == "wipe"
			f.say(what, " n", i+1)
			f.crash(i, what == "wipe")
			f.start(i)
		case what == "ticks": // enough for a checkpoint
			f.say(what, " n", i+1)
			for n := 0; n < 110 && f.nodes[i].replica() != nil; n++ {
				ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
				_, _ = f.nodes[i].replica().Appender.Barrier(ctx, 0)
				cancel()
			}
		}
		d := aWhile(f.rnd)
		f.say(d)
		f.restartFor(d)
	}
	f.restartFor(20 * time.Second)
	f.checkSeen()
	end()
	f.restartFor(20 * time.Second)
	f.rebuild()
	f.checkEnd()
}

// write changes a secret through a node, and notes what may come of it. The first two secrets stay as they are.
func (f *forked) write(i int, value string) {
	key := pick(f.rnd, f.keys[2:])
	p, o := simPath(key), f.secrets[key]
	op := pick(f.rnd, []dsv.Op{{Kind: dsv.OpPut}, {Kind: dsv.OpPut}, {Kind: dsv.OpPut}, {Kind: dsv.OpDelete}, {Kind: dsv.OpDestroy, All: true}})
	if op.Key = p.Key; op.HasValue() {
		op.Value = dsv.SecretOf([]byte(value))
	} else {
		value = ""
	}
	c, s, ok := f.session(i)
	if !ok {
		return
	}
	_, err := c.Secrets.Write(context.Background(), s, p.NS, op, gateway.Meta{})
	f.say(op.Kind, " ", key, " at n", i+1, ": ", dsv.CodeOf(err))
	if err == nil {
		o.kept = nil
	}
	if err == nil || dsv.KindOf(err) == dsv.KindUnknownOutcome {
		o.kept, o.named = append(o.kept, value), append(o.named, value)
	}
}

// checkSeen: while two nodes have different states, none says that all is well.
func (f *forked) checkSeen() {
	digests := map[[32]byte]bool{}
	for _, s := range f.nodes {
		if rep := s.replica(); rep != nil {
			digests[rep.Partitions.Head(0).Digest] = true
		}
	}
	for i, s := range f.nodes {
		if _, _, ok := f.session(i); ok && len(digests) > 1 && f.status(i).State == dsv.Healthy {
			f.t.Errorf("the nodes have %d states, and %s says that the cluster is healthy", len(digests), s.id)
		}
	}
}

// rebuild runs a log rebuild. It gives the operator's word only where the command asks for it.
func (f *forked) rebuild() {
	how := rebuild.Options{Close: true}
	for range 5 {
		err := f.rebuildLog(&f.told, how)
		switch text := fmt.Sprint(err); {
		case err == nil:
			f.say("rebuilt with ", how.Trust, " ", how.Newest)
			return
		case strings.Contains(text, "out of --trust"):
			_, names, _ := strings.Cut(text, ", leave ")
			names, _, _ = strings.Cut(names, " out of")
			how.Trust = slices.DeleteFunc(how.Trust, func(id string) bool { return strings.Contains(names, id) })
		case strings.Contains(text, "--trust") && how.Trust == nil:
			for _, s := range f.nodes {
				how.Trust = append(how.Trust, string(s.id))
			}
		case strings.Contains(text, "--newest"):
			how.Newest = true
		}
		f.restartFor(10 * time.Second)
	}
	f.t.Fatal("the log cannot be made anew")
}

func (f *forked) checkEnd() {
	f.restartFor(time.Minute)
	told := f.told.String()
	lastRun := told[strings.LastIndex(told[:strings.LastIndex(told, "=>")], "=>")+1:]
	for _, key := range f.keys {
		p, allowed := simPath(key), f.secrets[key].kept
		named := slices.ContainsFunc(strings.Split(lastRun, "\n"), func(line string) bool {
			return strings.HasPrefix(line, "may be lost") && strings.Contains(line, p.String())
		})
		if named {
			allowed = f.secrets[key].named
		}
		for i := range f.nodes {
			c, s, ok := f.session(i)
			if !ok {
				f.t.Fatalf("n%d does not serve", i+1)
			}
			got, err := c.Secrets.Get(context.Background(), s, p, dsv.ReadOptions{})
			if named && dsv.CodeOf(err) == dsv.CodeNotEnoughShards { // as the nodes' logs say
				_, err = c.Secrets.Write(context.Background(), s, p.NS, dsv.Op{Kind: dsv.OpDestroy, Key: p.Key, All: true}, gateway.Meta{})
				f.must(err)
				f.say(key, " is unreadable")
				break
			}
			if err != nil && dsv.KindOf(err) != dsv.KindNotFound || !slices.Contains(allowed, string(got.Value.Reveal())) {
				f.t.Fatalf("n%d reads %q, %v of %s. It may be %q (named: %v)", i+1, got.Value.Reveal(), err, key, allowed, named)
			}
		}
		if c, s, _ := f.session(0); named { // an earlier version may have too few shards
			_, _ = c.Secrets.Write(context.Background(), s, p.NS, dsv.Op{Kind: dsv.OpDestroy, Key: p.Key, All: true}, gateway.Meta{})
		}
	}
	f.put(0, simPath("K1-last"), "v")
	f.eventually(10*time.Minute, func() error {
		if st := f.status(0); st.State != dsv.Healthy {
			return fmt.Errorf("%s: %q %q", st.State, st.Why, st.Alarms)
		}
		return nil
	})
}

// Four holders store a write, and two of them read a log without its COMMIT. If they dropped their shards when its time is over,
// two would be left.
func TestHoldersOnAForkKeepTheirShards(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		spare := w.newSlot(5) // it reads their log too
		w.must(w.changeMembers(context.Background(), io.Discard, membership.Change{New: spare.described()}))
		w.nodes = append(w.nodes, spare)
		w.start(5)
		w.ready(5)
		p := simPath("K1")
		w.put(0, p, "old")
		w.stopNode(4)
		end := w.fork([]*slot{w.nodes[1], w.nodes[2], spare}, true)
		w.put(0, p, "new")
		for range 50 { // so that the two are never where the others are, and cannot be outvoted
			_, err := w.nodes[0].replica().Appender.Barrier(context.Background(), 0)
			w.must(err)
		}
		w.start(4)
		w.restartFor(time.Minute)
		end()
		w.restartFor(20 * time.Second)
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true, Newest: true, Trust: []string{"n1", "n4", "n5"}}))
		w.restartFor(time.Minute)
		c, s, _ := w.session(1)
		if got, err := c.Secrets.Get(context.Background(), s, p, dsv.ReadOptions{}); string(got.Value.Reveal()) != "new" {
			w.t.Errorf("reads %q, %v", got.Value.Reveal(), err)
		}
	})
}
