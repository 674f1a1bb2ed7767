package sim

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

var lives = flag.Uint64("lives", 1, "how many seeds TestALongLife plays, from -seed on")

// An operator does ten things at random, each on what the ones before have left: also a restore of a restore. After each
// one every node must give the newest values, and be in sync, and the reference machine must get the same state out of the log.
// TestRandom has faults in the middle of such things, but no restore.
func TestALongLife(t *testing.T) {
	long.Only(t)
	for s := *seed; s < *seed+*lives; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				l := &life{rnd: rand.New(rand.NewPCG(s, 70)), values: map[string]int{}, said: lockedWriter{new(sync.Mutex), new(bytes.Buffer)}}
				q := pick(l.rnd, []dsv.Quorum{{N: 5, K: 3, W: 4}, {N: 4, K: 2, W: 3}, {N: 3, K: 2, W: 3}})
				l.world, l.ids, l.hosts = &world{options: options{quorum: q, partitions: 2, tls: true}}, q.N, q.N
				l.build(t, dir, l.said)
				defer func() {
					l.close()
					if t.Log(q, strings.Join(l.steps, "; ")); t.Failed() {
						t.Log(tail(l.said.b.String(), 10_000))
					}
				}()
				time.Sleep(5 * time.Second)
				for range 10 {
					l.writes()
					l.step()
					l.check()
					l.until(l.replayLog)
				}
				l.allOn()
				l.writes()
			})
		})
	}
}

// life is a cluster and what its operator knows.
type life struct {
	*world
	rnd    *rand.Rand
	said   lockedWriter
	steps  []string
	values map[string]int // the newest of each key; they count up
	serial int            // the last value
	ids    int            // names of nodes that are used up
	hosts  int            // and addresses
	off    *slot
	begun  *membership.Change // a replacement that was interrupted
}

func (l *life) note(format string, a ...any) {
	l.steps = append(l.steps, fmt.Sprintf(format, a...))
	fmt.Fprintln(l.said, "##", l.steps[len(l.steps)-1])
}

// serving returns a node that serves.
func (l *life) serving() (i int) {
	l.until(func() error {
		for i = range l.nodes {
			if _, _, ok := l.session(i); ok {
				return nil
			}
		}
		return errors.New("no node serves")
	})
	return i
}

func (l *life) until(try func() error) {
	l.t.Helper()
	for end := time.Now().Add(8 * time.Minute); ; l.restartFor(time.Second) {
		if err := try(); err == nil {
			return
		} else if time.Now().After(end) {
			l.t.Fatal(err)
		}
	}
}

func (l *life) config() meta.Config { return l.nodes[l.serving()].replica().Partitions.Config() }

func (l *life) writes() {
	for range 3 {
		l.serial++
		key := fmt.Sprint("K", l.rnd.IntN(9))
		l.until(func() error {
			return l.write(l.serving(), simPath(key).NS, dsv.Op{Kind: dsv.OpPut, Key: simPath(key).Key, Value: dsv.SecretOf(fmt.Append(nil, l.serial))})
		})
		l.values[key] = l.serial
	}
}

func (l *life) read(i int, key string) (int, error) {
	c, session, ok := l.session(i)
	if !ok {
		return 0, fmt.Errorf("%s does not serve", l.nodes[i].id)
	}
	f, err := c.Secrets.Get(context.Background(), session, simPath(key), dsv.ReadOptions{})
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(f.Value.Reveal()))
}

func (l *life) check() {
	l.until(func() error {
		for i, s := range l.nodes {
			if s == l.off {
				continue
			}
			for key, want := range l.values {
				if got, err := l.read(i, key); err != nil {
					return err
				} else if got != want {
					l.t.Fatalf("%s has %d in %s, not %d", s.id, got, key, want)
				}
			}
			if !s.inSync() {
				return fmt.Errorf("%s is not whole", s.id)
			}
		}
		if st := l.status(l.serving()); l.off == nil && st.State != dsv.Healthy {
			return fmt.Errorf("%s: %v", st.State, st.Why)
		}
		return nil
	})
}

func (l *life) step() {
	spare, again := l.quorum.N > l.quorum.W, rebuild.Options{Newest: l.off != nil}
	switch x := l.rnd.IntN(18); {
	case x == 0 && len(l.nodes) < l.quorum.N+2:
		l.join(membership.Change{})
	case x <= 3 && l.begun != nil:
		l.allOn()
		l.note("go on with %s", l.begun.Old)
		l.begun.New = l.slotOf(l.begun.New.ID).described() // a restore may have moved it
		l.finish(*l.begun)
		l.begun = nil
	case x <= 3:
		if x == 1 || l.quorum.K < 3 { // with k = 2 the command waits for all holders
			l.allOn()
		}
		ch := membership.Change{Old: l.running().id, Compromised: x == 1}
		if ch.Compromised {
			l.drop(ch.Old)
		}
		if ch = l.join(ch); x == 2 && slices.Contains(l.config().Members, ch.Old) { // one that holds no partition leaves at once
			l.begun = &ch
		} else {
			l.finish(ch)
		}
	case x == 4 && len(l.nodes) > l.quorum.N && l.begun == nil:
		l.allOn()
		l.finish(membership.Change{Old: l.running().id})
	case x <= 6:
		l.note("trim")
		for i := range 101 * l.partitions {
			_, _ = l.nodes[l.serving()].replica().Appender.Barrier(context.Background(), dsv.Partition(i%l.partitions))
		}
		l.restartFor(25 * time.Second)
	case x == 7:
		l.note("close the log")
		again.Close = true
		l.must(l.rebuildLog(l.said, again))
	case x == 8:
		l.note("move the log")
		old := l.anotherBroker()
		l.must(errors.Join(l.moveTo(context.Background(), l.said, again), old.Close()))
	case x == 9:
		l.note("lose the log")
		number := strings.TrimSuffix(fmt.Sprint(".", l.config().Generation), ".0")
		l.must(errors.Join(l.broker.Fake().DeleteTopic("sim.log"+number), l.broker.Fake().DeleteTopic("sim.control"+number)))
		l.must(l.rebuildLog(l.said, again))
	case x == 10:
		l.note("replace a key of the operator")
		l.replaceKey("")
	case x == 11:
		l.allOn()
		l.newKey()
	case x <= 13 && l.off != nil:
		l.allOn()
	case x == 12:
		s := l.running()
		l.note("a new disk for %s", s.id)
		l.kill(false, s)
		l.must(os.RemoveAll(s.data))
		l.boot(s, false)
	case x <= 14 && spare && l.off == nil:
		l.off = l.running()
		l.note("%s is off", l.off.id)
		l.kill(true, l.off)
	default:
		l.allOn()
		l.backUpAndRestore()
	}
}

func (l *life) running() *slot {
	return pick(l.rnd, slices.DeleteFunc(slices.Clone(l.nodes), func(s *slot) bool { return s == l.off }))
}

func (l *life) slotOf(id dsv.NodeID) *slot {
	return l.nodes[slices.IndexFunc(l.nodes, func(s *slot) bool { return s.id == id })]
}

func (l *life) allOn() {
	if l.off != nil {
		l.note("%s is back", l.off.id)
		l.boot(l.off, false)
		l.restartFor(10 * time.Second)
		l.off = nil
		l.check()
	}
}

func (l *life) newMachine(s *slot) {
	l.hosts++
	s.host, s.logHost = host(l.hosts), host(l.hosts)
}

// change runs dsvctl member, and interrupts it if it takes long.
func (l *life) change(ch membership.Change) error {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	return l.changeMembers(ctx, l.said, ch)
}

// join makes a new node a member, as the learner for ch.Old if that is set, and starts it.
func (l *life) join(ch membership.Change) membership.Change {
	s := l.newSlot(l.ids)
	l.ids++
	l.newMachine(s)
	ch.New = s.described()
	l.note("%s comes for %q, stolen: %v", s.id, ch.Old, ch.Compromised)
	l.until(func() error {
		if err := l.change(ch); !slices.Contains(l.config().Members, s.id) {
			return fmt.Errorf("%s is no member: %v", s.id, err)
		}
		return nil
	})
	l.nodes = append(l.nodes, s)
	l.boot(s, false)
	return ch
}

func (l *life) finish(ch membership.Change) {
	l.note("%s leaves", ch.Old)
	if l.until(func() error { return l.change(ch) }); !ch.Compromised {
		l.drop(ch.Old)
	}
}

func (l *life) drop(id dsv.NodeID) {
	if n := l.slotOf(id).take(); n != nil {
		_ = n.Close() // a removed one has failed
	}
	l.nodes = slices.DeleteFunc(l.nodes, func(s *slot) bool { return s.id == id })
}

func (l *life) replaceKey(id dsv.NodeID) {
	tool, key := l.openTool(l.said)
	l.must(errors.Join(rekey.Replace(context.Background(), tool, key, id), tool.Close()))
}

func (l *life) newKey() {
	s := l.running()
	l.note("a new key for %s", s.id)
	l.replaceKey(s.id)
	_ = s.take().Close() // it has failed, or is about to
	l.boot(s, false)
	l.check()
}

// backUpAndRestore backs up k holders of each partition, or one more node, while life goes on. The restored
// cluster must have what k of them had.
func (l *life) backUpAndRestore() {
	l.rnd.Shuffle(len(l.nodes), func(i, j int) { l.nodes[i], l.nodes[j] = l.nodes[j], l.nodes[i] })
	var files, trust []string
	var ids []dsv.NodeID
	var had []map[string]int
	conf, more := l.config(), l.rnd.IntN(2)
	for _, s := range l.nodes {
		if conf.MinHolders(ids) >= conf.Q.K {
			if more--; more < 0 {
				break
			}
		}
		files, ids, trust, had = append(files, l.backUp(s.id)), append(ids, s.id), append(trust, string(s.id)), append(had, maps.Clone(l.values))
		if x := l.rnd.IntN(8); x < 3 {
			l.writes()
		} else if x == 3 {
			l.newKey()
		}
		time.Sleep(time.Second)
	}
	l.note("restore")
	l.restore(files, l.newMachine)
	if conf.Q.N > conf.Q.W && len(ids) < len(l.nodes) && l.rnd.IntN(2) == 0 {
		l.off = l.nodes[len(l.nodes)-1]
		l.note("%s is late", l.off.id)
		l.must(l.off.take().Close())
	}
	err := l.rebuildLog(l.said, rebuild.Options{})
	if strings.Contains(fmt.Sprint(err), "--trust") {
		err = l.rebuildLog(l.said, rebuild.Options{Trust: trust})
	}
	text, err2 := os.ReadFile(l.lay.Token())
	l.must(errors.Join(err, err2))
	l.token, l.values = dsv.SecretOf(bytes.TrimSpace(text)), map[string]int{}
	l.check()
	from := len(ids) - 1
	for conf.MinHolders(ids[from:]) < conf.Q.K {
		from--
	}
	for key, least := range had[from] {
		got, err := l.read(l.serving(), key)
		if l.values[key] = got; err != nil || got < least {
			l.t.Fatalf("%s has %d after the restore (%v), and k backups had %d", key, got, err, least)
		}
	}
}

func (l *life) backUp(id dsv.NodeID) (file string) {
	l.note("back up %s", id)
	c, err := custodian.ReadCluster(l.lay.CustodianCluster())
	l.must(err)
	var b bytes.Buffer
	n := l.askAsAdmin(slices.IndexFunc(c.Nodes, func(n custodian.Node) bool { return n.ID == id }))
	l.must(n.Backup(context.Background(), func(r *recovery.Reader) error { return r.Copy(&b, nil) }))
	file = filepath.Join(l.dir, fmt.Sprint(len(l.steps), ".dsvbackup"))
	l.must(os.WriteFile(file, b.Bytes(), 0o600))
	return file
}
