// Package upgrade runs nodes of two versions of DSV side by side, as processes. `make test-compat` runs it.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// limit is how long a thing that takes a second on a quiet machine may take on a busy one.
const limit = 90 * time.Second

// world is a cluster under load, all of whose answers must be right.
type world struct {
	*cluster.Cluster
	t     *testing.T
	all   *client.Client
	told  [4]atomic.Int64 // by writer: the last value that was acknowledged
	stop  context.CancelFunc
	tasks sync.WaitGroup
}

// sqlNode has its store in SQLite.
const sqlNode = 1

// start runs a new cluster of the programs in a folder.
func start(t *testing.T, bin string) *world {
	t.Helper()
	options := cluster.Options{Dir: t.TempDir(), Bin: bin, Drain: time.Second}
	options.Configure = func(c *cluster.Cluster, i int) error {
		if i != sqlNode {
			return nil
		}
		return (&servers.Server{Config: config.StoreConfig{Driver: "sqlite"}}).Assign(c, i)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*limit)
	defer cancel()
	c, err := cluster.Start(ctx, options)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{Cluster: c, t: t}
	t.Cleanup(func() {
		if w.stop != nil {
			w.stop()
		}
		w.tasks.Wait()
		if t.Failed() {
			for i := range c.Nodes() {
				t.Logf("%s said at the end:\n%s", c.NodeID(i), c.Node(i).Output())
			}
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	w.all = w.client()
	w.load()
	return w
}

// client speaks to some nodes; none named is all.
func (w *world) client(nodes ...int) *client.Client {
	w.t.Helper()
	c, err := w.Client(nodes...)
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

func (w *world) path(writer int) dsv.Path {
	p, err := dsv.ParsePath(fmt.Sprintf("upgrade/%d", writer), "COUNT")
	if err != nil {
		w.t.Fatal(err)
	}
	return p
}

// load has each writer count up in a secret of its own, and read it back, until stop.
func (w *world) load() {
	var ctx context.Context
	ctx, w.stop = context.WithCancel(context.Background())
	for c := range w.told {
		w.tasks.Go(func() {
			for i := int64(1); ctx.Err() == nil; i++ {
				got, err := w.all.Put(context.Background(), w.path(c), dsv.SecretOf(fmt.Append(nil, i)), nil)
				if err != nil || got.Version != uint64(i) {
					w.t.Errorf("write %d of writer %d is version %d: %v", i, c, got.Version, err)
					return
				}
				w.told[c].Store(i)
				w.check(w.all, c)
				select {
				case <-ctx.Done():
				case <-time.After(long.Choose(150*time.Millisecond, 20*time.Millisecond)): // leaves the processors to the nodes
				}
			}
		})
	}
}

// check reads what a writer has written last.
func (w *world) check(from *client.Client, writer int) {
	want := fmt.Sprint(w.told[writer].Load())
	if f, err := from.Get(context.Background(), w.path(writer), nil); err != nil || string(f.Value.Reveal()) != want {
		w.t.Errorf("writer %d reads %q, want %s: %v", writer, f.Value.Reveal(), want, err)
	}
}

// goOn waits until each writer has written several times more.
func (w *world) goOn() {
	w.t.Helper()
	for c := range w.told {
		before := w.told[c].Load()
		w.until("writer goes on", func() error {
			if n := w.told[c].Load() - before; n < long.Choose[int64](3, 10) {
				return fmt.Errorf("%d writes", n)
			}
			return nil
		})
	}
}

// end stops the writers, and reads what they have written from each node.
func (w *world) end() {
	w.t.Helper()
	w.stop()
	w.tasks.Wait()
	writes := int64(0)
	for c := range w.told {
		writes += w.told[c].Load()
		for i := range w.Nodes() {
			w.check(w.client(i), c)
		}
	}
	w.t.Logf("%d writes, none is lost", writes)
}

func (w *world) until(what string, f func() error) {
	w.t.Helper()
	if err := cluster.Retry(w.t.Context(), limit, f); err != nil {
		w.t.Fatalf("%s: %v", what, err)
	}
}

// start runs the program of a folder on node i.
func (w *world) start(i int, bin string) {
	w.t.Helper()
	if err := w.Node(i).Stop(); err != nil {
		w.t.Error(err)
	}
	w.Node(i).Use(bin)
	if err := w.Node(i).Start(); err != nil {
		w.t.Fatal(err)
	}
}

// restart is start, and waits until the node serves, all others reach it, and writes go on.
func (w *world) restart(i int, bin string) {
	w.t.Helper()
	w.start(i, bin)
	defer func(began time.Time) {
		w.t.Logf("%s serves after %v", w.NodeID(i), time.Since(began).Round(time.Millisecond))
	}(time.Now())
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	if err := w.WaitReady(ctx, i); err != nil {
		w.t.Fatal(err)
	}
	for j := range w.Nodes() {
		at := w.client(j)
		w.until(fmt.Sprintf("%s reaches all", w.NodeID(j)), func() error {
			s, err := at.Status(w.t.Context())
			if err == nil && s.State != dsv.Healthy {
				err = fmt.Errorf("%s: %q", s.State, s.Why)
			}
			return err
		})
	}
	w.goOn()
}

// TestRollingUpgrade replaces the nodes of the last release by new ones under load, one after the other, and takes two
// back. Clients notice nothing. New records are allowed only when all nodes understand them. A node that is too old
// from then on waits, says why, and continues when it gets the right program.
func TestRollingUpgrade(t *testing.T) {
	release.Require(t)
	this := release.Tree.Bin(t)
	after := nextLevel(t)
	// The last release may still run a cluster at the level of its predecessor, which has founded it.
	for _, founder := range release.Supported[len(release.Supported)-2:] {
		t.Run(fmt.Sprint("level ", founder.Level), func(t *testing.T) {
			t.Parallel()
			rollingUpgrade(t, founder, this, after)
		})
	}
}

// rollingUpgrade takes the release that founds the cluster, and the folders of the programs of this tree and of this
// tree at the next level.
func rollingUpgrade(t *testing.T, founder *release.Release, this, after string) {
	before := release.Latest().Bin(t)
	w := start(t, founder.Bin(t))
	if founder != release.Latest() {
		for i := range w.Nodes() {
			w.restart(i, before)
		}
	}
	fingerprint, err := w.Fingerprint()
	if err != nil {
		t.Fatal(err)
	}
	w.writeLabeled()
	login := w.logIn()
	w.writeLocked()
	pass := w.logInEndToEnd(fingerprint)
	for i := range w.Nodes() {
		w.restart(i, after)
	}
	w.restart(0, before) // the way back
	w.restart(sqlNode, before)
	w.wantLevel(founder.Level)
	w.checkLabeled()
	w.checkLogin(login)
	w.checkAuditLogs()
	w.useEndToEnd(before, "mixed-versions", fingerprint)
	w.checkLocked(fingerprint, pass, w.logInEndToEnd(fingerprint))
	w.restart(sqlNode, after)
	if out, err := w.upgrade(after); err == nil || !strings.Contains(out, "\n  n1 ") || strings.Contains(out, "n2 ") {
		t.Fatalf("n1 is too old: %v\n%s", err, out)
	}
	w.restart(0, after)
	if s, err := w.all.Status(t.Context()); err != nil || !strings.Contains(strings.Join(s.Why, "\n"), "run dsvctl log upgrade") {
		t.Errorf("status does not say what is left to do: %q, %v", s.Why, err)
	}
	if out, err := w.upgrade(after); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	w.wantLevel(format.Newest + 1)
	w.checkLogin(login)
	w.checkLocked(fingerprint, pass)
	w.useEndToEnd(after, "later-level", fingerprint)
	if founder == release.Latest() {
		w.fallBehind(before, after)
		w.fallBehind(this, after)
	}
	w.checkLabeled()
	w.checkLocked(fingerprint, w.logInEndToEnd(fingerprint)) // The first pass may have rested on the disk that n1 has lost.
	w.end()
}

func (w *world) wantLevel(level int) {
	w.t.Helper()
	w.until(fmt.Sprint("level ", level, " is in force"), func() error {
		s, err := w.all.Status(w.t.Context())
		if err == nil && s.Level != level {
			err = fmt.Errorf("level %d", s.Level)
		}
		return err
	})
}

// fallBehind runs an outdated program on n1, first with its store and then with an empty disk, on which it reads the
// log up to the new level. Then n1 gets the current program again.
func (w *world) fallBehind(outdated, current string) {
	w.t.Helper()
	w.tooOld(outdated)
	if err := errors.Join(w.Node(0).Stop(), os.RemoveAll(w.DataDir(0))); err != nil {
		w.t.Fatal(err)
	}
	w.tooOld(outdated)
	w.restart(0, current)
}

// checkAuditLogs has an old and a new node verify the audit logs, which both versions have written to in turn.
func (w *world) checkAuditLogs() {
	w.t.Helper()
	for _, i := range []int{0, w.Nodes() - 1} {
		verified, err := w.client(i).AuditVerify(w.t.Context())
		if err != nil || len(verified.Chains) != w.Nodes() {
			w.t.Fatalf("%s verifies %+v: %v", w.NodeID(i), verified, err)
		}
		for _, chain := range verified.Chains {
			if chain.Records == 0 || len(chain.Problems) > 0 {
				w.t.Errorf("%s verifies %+v", w.NodeID(i), chain)
			}
		}
	}
}

// upgrade allows the records that a version has.
func (w *world) upgrade(bin string) (string, error) {
	return w.operate(bin, "log", "upgrade", "--yes")
}

// operate runs the dsvctl of a folder with the cluster directory and an operator key.
func (w *world) operate(bin string, args ...string) (string, error) {
	cmd := w.Ctl(w.t.Context(), append(args, "--dir", w.Layout().Dir, "--with", w.Layout().OperatorKey(1))...)
	cmd.Path = filepath.Join(bin, "dsvctl")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// tooOld starts n1 with a version that cannot follow the log.
func (w *world) tooOld(before string) {
	w.t.Helper()
	w.start(0, before)
	w.until("n1 says what it needs", func() error {
		text, err := w.readyz(0)
		if err == nil && !strings.Contains(text, "later versions understand") {
			err = errors.New(text)
		}
		return err
	})
	other := w.client(1)
	w.until("n2 says what n1 needs", func() error {
		s, err := other.Status(w.t.Context())
		advisesUpgrade := func(f dsv.Finding) bool { return f.Subject == "n1" && strings.HasPrefix(f.Next, "Install the version") }
		if err == nil && !slices.ContainsFunc(s.Findings, advisesUpgrade) {
			err = fmt.Errorf("%+v", s.Findings)
		}
		return err
	})
	w.goOn()
	time.Sleep(identity.PollInterval) // what it does from time to time must not end it either
	if !w.Node(0).Running() {
		w.t.Errorf("n1 has ended:\n%s", w.Node(0).Output())
	}
}

func (w *world) readyz(i int) (string, error) {
	h := &http.Client{Transport: &http.Transport{TLSClientConfig: w.Roots(), DisableKeepAlives: true}, Timeout: 5 * time.Second}
	resp, err := h.Get(w.Endpoint(i) + "/readyz?verbose")
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	b, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode == http.StatusOK {
		err = errors.New("it is ready")
	}
	return string(b), err
}
