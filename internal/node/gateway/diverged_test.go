package gateway_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Without its topics nobody can write, so what the nodes have is the truth. They give it out, also
// after a restart.
func TestLogGone(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		c.WaitSettled(time.Minute)
		c.RecreateTopic(0)
		for _, when := range []string{"running", "restarted"} {
			for _, n := range c.Nodes {
				c.Eventually(10*time.Second, func() error {
					if n.Rep.Log.GoneTopics() != "test.log" {
						return errors.New("not noticed")
					}
					f, err := get(n, dsv.ReadOptions{})
					if err == nil && string(f.Value.Reveal()) != "v" {
						t.Fatalf("%s: %q", when, f.Value.Reveal())
					}
					return err
				})
				if _, err := send(n, dsv.OpPut, n.Session(), write("K", "w")); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
					t.Errorf("%s: a write: %v", when, err)
				}
				if err := n.Rep.Health.Check(health.PreventsServing); err != nil {
					t.Errorf("%s: %v", when, err)
				}
			}
			for _, n := range c.Nodes {
				n.Stop()
				n.Start()
			}
		}
	})
}

// A node that has not switched to a rebuilt log does not know the newest state.
func TestHoldersFollowANewerLog(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		c.WaitSettled(time.Minute)
		c.CutLog(0)
		time.Sleep(2 * time.Second)
		if _, err := get(n, dsv.ReadOptions{}); err != nil {
			t.Fatal(err)
		}
		c.WaitSettled(time.Minute)
		for _, m := range c.Nodes[1:4] { // of any k holders, one is among them
			m.AlterResponse.Set(func(kind byte, answer []byte) []byte {
				if kind != 3 { // Fetch
					return answer
				}
				a := new(wire.FetchResponse)
				c.Must(wire.Unmarshal(answer, a, replica.MaxStaged))
				a.HoldersOffset += dsv.LogPlaces
				return wire.Marshal(a)
			})
		}
		if f, err := get(n, dsv.ReadOptions{}); dsv.CodeOf(err) != dsv.CodeLogUnavailable {
			t.Errorf("%q, %v", f.Value.Reveal(), err)
		}
	})
}

// A partition of the log that has lost records: what lies there is refused,
// everything else goes on, also on nodes that restart.
func TestDivergedPartition(t *testing.T) {
	bubble(t, core.Options{Partitions: 2}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		p, sound := n.Rep.Partitions.PartitionOf(path("K").NS), core.Path("a", "K")
		for i := 0; n.Rep.Partitions.PartitionOf(sound.NS) == p; i++ {
			sound = core.Path(fmt.Sprint("a", i), "K")
		}
		_, err := n.Put(sound, "v")
		c.Must(err)
		c.WaitSettled(time.Minute)
		c.LoseRecords(p)
		uses := func(n *core.Node, path dsv.Path) map[string]error {
			s, errs := n.Session(), map[string]error{}
			_, errs["get"] = n.Gateway.Secrets.Get(ctx, s, path, dsv.ReadOptions{})
			_, errs["local"] = n.Gateway.Secrets.Get(ctx, s, path, dsv.ReadOptions{Consistency: dsv.Local})
			_, errs["put"] = n.Put(path, "w")
			_, errs["list"] = n.Gateway.Secrets.List(ctx, s, path.NS, dsv.ListOptions{Limit: 1})
			return errs
		}
		for _, when := range []string{"running", "restarted"} {
			for _, n := range c.Nodes {
				c.Eventually(time.Minute, func() error {
					if !n.Rep.Partitions.StopOf(p).Stopped() {
						return errors.New("not noticed")
					}
					return nil
				})
				n.Ready()
				st, err := n.Gateway.Cluster.Status(ctx, n.Session())
				if say := fmt.Sprintf("partition %d (", p); err != nil || len(st.Alarms) != 2 || !strings.Contains(st.Alarms[1], say) || !advisesRebuild(st) {
					t.Errorf("%s, %s: the alarms are %q, %v", n.ID, when, st.Alarms, err)
				}
				if m := st.Members[0]; m.Whole || len(m.MustRun) == 0 {
					t.Errorf("%s, %s: it may be replaced, though the log cannot give another node what is lost", n.ID, when)
				}
			}
			for _, n := range c.Nodes {
				for name, err := range uses(n, path("K")) {
					if dsv.CodeOf(err) != dsv.CodeLogDiverged {
						t.Errorf("%s, %s: %s: %v", n.ID, when, name, err)
					}
				}
				for name, err := range uses(n, sound) {
					if err != nil {
						t.Errorf("%s, %s: %s of another partition: %v", n.ID, when, name, err)
					}
				}
			}
			for _, n := range c.Nodes {
				n.Stop()
				n.Start()
			}
		}
	})
}

// A node that was off when the log lost its newest records reads on as if nothing were missing. It must
// not take the end of that log for the newest state: the others know more.
func TestShortLogProvesNothing(t *testing.T) {
	bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
		n, late := c.Nodes[0], c.Nodes[4]
		put(t, n, "K", "old")
		c.WaitSettled(time.Minute)
		late.Stop()
		c.RollBackLog(func() {
			c.Eventually(time.Minute, func() error {
				_, err := send(n, dsv.OpPut, n.Session(), write("K", "new"))
				return err
			})
			put(t, n, "L", "new")
			c.WaitSettledExcept(time.Minute, 4)
		})
		for _, m := range c.Nodes[:4] {
			c.Eventually(time.Minute, func() error {
				if !m.Rep.Partitions.StopOf(0).Stopped() {
					return errors.New("not noticed")
				}
				return nil
			})
		}
		late.Start()
		late.Ready()
		index := func() error { _, err := head(late, dsv.ReadOptions{Consistency: dsv.Index}); return err }
		said := &wire.Info{Settings: late.Rep.Partitions.Tokens().Revision(), Partitions: []*wire.PartitionStatus{{Lost: true}}}
		other := &wire.Info{Partitions: []*wire.PartitionStatus{{Lost: true, Offset: dsv.LogPlaces}}}
		if late.ObserveInfo(said, said, other); index() != nil {
			t.Error("two nodes stop the partition, and they could lie")
		}
		for name, read := range map[string]func() error{
			"head":    func() error { _, err := head(late, dsv.ReadOptions{}); return err },
			"head at": func() error { _, err := head(late, dsv.ReadOptions{At: time.Now()}); return err },
			"get":     func() error { _, err := get(late, dsv.ReadOptions{}, path("L")); return err },
			"list": func() error {
				_, err := late.Gateway.Secrets.List(ctx, late.Session(), path("K").NS, dsv.ListOptions{Limit: 9})
				return err
			},
		} {
			if err := read(); dsv.CodeOf(err) != dsv.CodeLogDiverged {
				t.Errorf("%s: %v", name, err)
			}
		}
		if late.ObserveInfo(said, said, said); dsv.CodeOf(index()) != dsv.CodeLogDiverged || late.Rep.Partitions.StopOf(0).Reason == state.RecordsLost {
			t.Error("it goes on, or says of itself what it only heard")
		}
	})
}

// A log that lost its end may have grown beyond what the nodes had read, when they start again.
func TestLostRecordsWereReplaced(t *testing.T) {
	bubble(t, core.Options{Disk: true}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "old")
		c.RollBackLog(func() {
			c.Eventually(time.Minute, func() error {
				_, err := send(c.Nodes[0], dsv.OpPut, c.Nodes[0].Session(), write("K", "new"))
				return err
			})
			c.WaitSettled(time.Minute)
			for _, n := range c.Nodes {
				n.Stop()
			}
		})
		time.Sleep(time.Second) // A node recognizes its last record by its time, which a bubble need not advance.
		for range 30 {
			c.AppendBarrier(0)
		}
		for _, n := range c.Nodes {
			n.Start()
		}
		for _, n := range c.Nodes {
			c.Eventually(time.Minute, func() error {
				if !n.Rep.Partitions.StopOf(0).Stopped() {
					return errors.New("it reads on")
				}
				return nil
			})
		}
	})
}

// Settings that have stopped authorize nobody while k others read on: a token revoked since would be good
// for ever. If they have stopped for all nodes, nobody can revoke one, and everything but that goes on.
func TestDivergedSettings(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		c.WaitSettled(time.Minute)
		c.LoseRecords(commitlog.Control)
		for _, when := range []string{"running", "restarted"} {
			for _, n := range c.Nodes {
				c.Eventually(time.Minute, func() error {
					if !n.Rep.Partitions.StopOf(commitlog.Control).Stopped() {
						return errors.New("not noticed")
					}
					return nil
				})
				n.Ready()
				n.ObserveInfo(make([]*wire.Info, 3)...)
				if _, err := n.Gateway.Auth.Authenticate(ctx, c.Token); dsv.CodeOf(err) != dsv.CodeLogDiverged {
					t.Errorf("%s, %s, while three read on: %v", n.ID, when, err)
				}
			}
			n := c.Nodes[0]
			g := n.Peers.Gather(ctx, []dsv.NodeID{c.Nodes[1].ID}, replica.FetchRequest{Path: path("K")}, peer.Proof{Signer: c.Signer(c.Token), Verbs: auth.Read})
			g.More(1)
			if r, ok := g.Next(ctx, time.Hour); !ok || dsv.CodeOf(r.Err) != dsv.CodeLogDiverged {
				t.Errorf("%s: a holder, while three read on: %v", when, r.Err)
			}
			g.Close()
			for _, n := range c.Nodes {
				if info, err := n.Peers.Info(ctx, c.Nodes[(slices.Index(c.Nodes, n)+1)%len(c.Nodes)].ID); err != nil || !info.SettingsStopped {
					t.Errorf("%s: another node does not tell that its settings have stopped: %v", when, err)
				}
				n.ObserveInfo(make([]*wire.Info, 2)...)
			}
			for _, n := range c.Nodes {
				if _, err := n.Gateway.Auth.Authenticate(ctx, c.Token); err != nil {
					t.Errorf("%s, %s: %v", n.ID, when, err)
				}
				if f, err := get(n, dsv.ReadOptions{}); err != nil || string(f.Value.Reveal()) != "v" {
					t.Errorf("%s, %s: it reads %q, %v", n.ID, when, f.Value.Reveal(), err)
				}
				if _, err := n.Put(path("K"), "v"); err != nil {
					t.Errorf("%s, %s: a write: %v", n.ID, when, err)
				}
				st, err := n.Gateway.Cluster.Status(ctx, n.Session())
				if err != nil || len(st.Alarms) != 2 || !advisesRebuild(st) || len(st.Members[0].MustRun) == 0 {
					t.Errorf("%s, %s: the alarms are %q, and it may stop; %v", n.ID, when, st.Alarms, err)
				}
			}
			for _, n := range c.Nodes {
				n.Stop()
				n.Start()
			}
		}
	})
}

// Who revokes a token learns at once where it is not known: a node that answers, and reads no more settings, is named.
func TestRevocationNamesStoppedSettings(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		_, id := c.Grant("old", auth.Read, "")
		c.WaitSettled(time.Minute)
		c.CutLog(4)
		c.Grant("unread", auth.Read, "")
		at := c.AppendBarrier(commitlog.Control)
		time.Sleep(10 * time.Second) // the others read it
		c.Must(c.Broker.Fake().DeleteRecords("test.control", 0, at))
		c.ResetLog(4) // the answer under way is lost
		c.HealLog(4)
		c.Eventually(time.Minute, func() error {
			if !c.Nodes[4].Rep.Partitions.StopOf(commitlog.Control).Stopped() {
				return errors.New("n5 reads on")
			}
			return nil
		})
		began := time.Now()
		done, err := c.Nodes[0].Gateway.Access.PutSetting(ctx, auth.ToAPISetting(c.Signed(auth.Revocation(id)).GetSetting()))
		if err != nil || !slices.Equal(done.Missing, []dsv.NodeID{"n5"}) {
			t.Errorf("not applied by %q, %v", done.Missing, err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("it waits %v for a node that reads nothing more", took)
		}
	})
}

// advisesRebuild reports whether the next step for the damaged log is a rebuild.
func advisesRebuild(st dsv.Status) bool {
	return slices.ContainsFunc(st.Findings, func(f dsv.Finding) bool {
		return f.ID == "log-damaged" && f.Alarm && strings.Contains(f.Next, "dsvctl log rebuild")
	})
}
