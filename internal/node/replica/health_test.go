package replica_test

import (
	"cmp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// symptoms asks a node every question about its health, and lists the answers that a healthy node does not give.
// A refusal is listed with the code that a client gets.
func symptoms(n *core.Node) string {
	var list []string
	refusal := func(question string, err error) {
		if err != nil {
			list = append(list, question+"="+string(dsv.CodeOf(err)))
		}
	}
	flag := func(name string, set bool) {
		if set {
			list = append(list, name)
		}
	}
	r := n.Rep
	refusal("authenticate", r.Health.CanAuthenticate())
	refusal("read0", r.Health.CanRead(0))
	refusal("read1", r.Health.CanRead(1))
	refusal("write0", r.Health.CanWrite(0))
	refusal("write1", r.Health.CanWrite(1))
	refusal("apply", r.Health.Refusal(health.StopsApplying))
	refusal("room", r.Health.Refusal(health.StopsApplying, health.DiskLow))
	flag("not-serving", r.Health.Has(health.PreventsServing))
	flag("not-started", r.Health.Has(health.DelaysStart))
	flag("stalled", r.Health.Has(health.StallsWrites))
	flag("log-damaged", r.Health.Has(health.LogDamaged))
	flag("left-behind", r.Health.Has(health.LeftBehind))
	flag("hangs-alone", r.Health.Has(health.DiskHangsAlone))
	flag("empty-disk", r.Health.Has(health.EmptyDisk))
	flag("tokens-unread", r.Health.Has(health.TokensUnread))
	flag("log-lost", r.Health.Has(health.LogLost))
	flag("log-closed", r.Health.Has(health.LogClosed))
	flag("log-truncated", r.Health.Has(health.LogTruncated))
	flag("filling", r.Shards.Filling())
	flag("not-whole", !r.Freshness.InSync())
	flag("stopped0", r.Partitions.StopOf(0).Stopped())
	flag("records-lost0", r.Partitions.StopOf(0).Reason == state.RecordsLost)
	flag("outvoted0", r.Partitions.StopOf(0).Reason == state.Outvoted)
	return strings.Join(list, " ")
}

// tellAll has a node hear the same from all four other nodes.
func tellAll(n *core.Node, said *wire.Info) { n.ObserveInfo(said, said, said, said) }

// reopen starts a node again with a changed configuration.
func reopen(c *core.Cluster, n *core.Node, change func(*replica.Config)) {
	n.Stop()
	rc := n.Config()
	change(&rc)
	c.Must(n.Open(rc))
}

// hangDisk starts a node again, and then lets its disk hang.
func hangDisk(c *core.Cluster, n *core.Node) {
	var hangs atomic.Bool
	reopen(c, n, func(rc *replica.Config) { rc.DiskStalled = hangs.Load })
	n.Ready()
	hangs.Store(true)
}

// startUnread starts the first node, and cuts it off from the log before the first record can arrive.
func startUnread(c *core.Cluster, n *core.Node) {
	c.DelayLog(0, 10*time.Millisecond)
	n.Start()
	c.CutLog(0)
}

// appendConfig signs a changed CONFIG and appends it to some partitions.
func appendConfig(c *core.Cluster, change func(*meta.Config), to ...dsv.Partition) {
	next := c.Config()
	change(&next)
	config, err := next.Sign(c.Operator, c.Config())
	c.Must(err)
	for _, p := range to {
		c.Append(p, &metapb.Record{Body: &metapb.Record_Config{Config: config}})
	}
}

// The questions about a node's health look alike, and differ on purpose: for example, a full disk stops writes but
// no reads, and a damaged partition stops no other. This table pins the answers in each state.
func TestHealthTruthTable(t *testing.T) {
	long.Slow(t)
	closeLog := func(next *meta.Config) { next.Closed = true }
	for _, state := range []struct {
		name  string
		disk  bool
		enter func(c *core.Cluster, n *core.Node)
		want  string
	}{
		{
			name:  "healthy",
			enter: func(*core.Cluster, *core.Node) {},
			want:  "",
		},
		{
			name:  "the disk is below its floor",
			enter: func(_ *core.Cluster, n *core.Node) { n.FillableDisk().Low.Store(true) },
			want:  "room=disk_full",
		},
		{
			name: "the disk is full",
			enter: func(c *core.Cluster, n *core.Node) {
				n.FillableDisk().Full.Store(true)
				c.AppendBarrier(0)
			},
			want: "write0=disk_full write1=disk_full apply=disk_full room=disk_full stalled",
		},
		{
			name:  "the disk hangs",
			enter: hangDisk,
			want:  "write0=not_ready write1=not_ready apply=not_ready room=not_ready stalled",
		},
		{
			name: "the disk hangs while others take writes",
			enter: func(c *core.Cluster, n *core.Node) {
				hangDisk(c, n)
				tellAll(n, &wire.Info{})
				tellAll(n, &wire.Info{})
			},
			want: "write0=not_ready write1=not_ready apply=not_ready room=not_ready stalled hangs-alone not-whole",
		},
		{
			name:  "the log does not answer",
			enter: func(c *core.Cluster, _ *core.Node) { c.CutLog(0) },
			want:  "write0=log_unavailable write1=log_unavailable stalled",
		},
		{
			name: "the log has a record of a later version",
			enter: func(c *core.Cluster, _ *core.Node) {
				appendConfig(c, func(next *meta.Config) { next.Level, next.Software = format.Newest+1, "dsv v9" }, 0)
			},
			want: "write0=not_ready write1=not_ready apply=not_ready room=not_ready stalled",
		},
		{
			name:  "a partition is trimmed past the node",
			enter: func(c *core.Cluster, _ *core.Node) { c.LoseRecords(0) },
			want:  "read0=log_diverged write0=log_diverged log-damaged log-truncated not-whole stopped0",
		},
		{
			name:  "the control topic is trimmed past the node",
			enter: func(c *core.Cluster, _ *core.Node) { c.LoseRecords(commitlog.Control) },
			want:  "authenticate=log_diverged stalled log-damaged log-truncated not-whole",
		},
		{
			name: "the log has lost a record that the node applied",
			disk: true,
			enter: func(c *core.Cluster, n *core.Node) {
				c.RollBackLog(func() { n.Applied(0, c.AppendBarrier(0)) })
			},
			want: "read0=log_diverged write0=log_diverged log-damaged not-whole stopped0 records-lost0",
		},
		{
			name:  "the topic of all partitions is replaced",
			enter: func(c *core.Cluster, _ *core.Node) { c.RecreateTopic(0) },
			want:  "write0=log_unavailable write1=log_unavailable stalled log-lost",
		},
		{
			name:  "a partition is closed",
			enter: func(c *core.Cluster, _ *core.Node) { appendConfig(c, closeLog, 0) },
			want:  "write0=log_unavailable log-closed not-whole",
		},
		{
			name:  "the log is closed",
			enter: func(c *core.Cluster, _ *core.Node) { appendConfig(c, closeLog, commitlog.Control, 0, 1) },
			want:  "write0=log_unavailable write1=log_unavailable stalled log-lost log-closed",
		},
		{
			name: "others have another state",
			enter: func(_ *core.Cluster, n *core.Node) {
				at := n.Rep.Sync.PartitionStatuses()
				at[0].HeadDigest[0] ^= 1
				tellAll(n, &wire.Info{Partitions: at})
			},
			want: "read0=log_diverged write0=log_diverged log-damaged not-whole stopped0 outvoted0",
		},
		{
			name: "others have other settings",
			enter: func(_ *core.Cluster, n *core.Node) {
				at := n.Rep.Sync.PartitionStatuses()
				at[len(at)-1].HeadDigest[0] ^= 1
				tellAll(n, &wire.Info{Partitions: at})
			},
			want: "authenticate=log_diverged stalled log-damaged not-whole",
		},
		{
			name: "others have records that the log has lost",
			enter: func(_ *core.Cluster, n *core.Node) {
				at := n.Rep.Sync.PartitionStatuses()
				at[0].Lost = true
				tellAll(n, &wire.Info{Partitions: at})
			},
			want: "read0=log_diverged write0=log_diverged log-damaged not-whole stopped0",
		},
		{
			name: "others follow a newer log",
			enter: func(_ *core.Cluster, n *core.Node) {
				tellAll(n, &wire.Info{Partitions: []*wire.PartitionStatus{{Offset: dsv.LogPlaces}}})
			},
			want: "authenticate=log_diverged stalled left-behind not-whole",
		},
		{
			name: "others have newer tokens",
			enter: func(_ *core.Cluster, n *core.Node) {
				tellAll(n, &wire.Info{Settings: n.Rep.Partitions.Tokens().Revision() + 1})
			},
			want: "authenticate=not_ready stalled not-whole",
		},
		{
			name:  "another store has replaced this one",
			enter: func(c *core.Cluster, n *core.Node) { c.ReplaceStore(n) },
			want: "read0=not_ready read1=not_ready write0=not_ready write1=not_ready not-serving " +
				"not-started not-whole",
		},
		{
			name: "the disk is empty, and too few others have their shards",
			enter: func(c *core.Cluster, n *core.Node) {
				n.Wipe()
				reopen(c, n, func(rc *replica.Config) { rc.FilledPeers = func() []dsv.NodeID { return nil } })
			},
			want: "authenticate=not_ready not-serving not-started stalled empty-disk filling not-whole",
		},
		{
			name: "the member key is wrong",
			enter: func(c *core.Cluster, n *core.Node) {
				reopen(c, n, func(rc *replica.Config) { rc.MemberKey = dsv.SecretOf(make([]byte, 32)) })
			},
			want: "not-serving not-started tokens-unread not-whole",
		},
		{
			name: "the disk is new, and the log is not read yet",
			enter: func(c *core.Cluster, n *core.Node) {
				n.Wipe()
				startUnread(c, n)
			},
			want: "authenticate=not_ready write0=log_unavailable write1=log_unavailable not-serving " +
				"not-started stalled tokens-unread filling not-whole",
		},
		{
			name: "the node has restarted, and the log is not read yet",
			enter: func(c *core.Cluster, n *core.Node) {
				n.Stop()
				startUnread(c, n)
			},
			want: "write0=log_unavailable write1=log_unavailable not-started stalled tokens-unread not-whole",
		},
	} {
		t.Run(state.name, func(t *testing.T) {
			bubble(t, core.Options{Partitions: 2, Disk: state.disk}, func(t *testing.T, c *core.Cluster) {
				n := c.Nodes[0]
				time.Sleep(2 * time.Second) // Time is simulated, here and below.
				state.enter(c, n)
				time.Sleep(20 * time.Second)
				if got := symptoms(n); got != state.want {
					t.Errorf("\n got: %s\nwant: %s", got, state.want)
				}
			})
		})
	}
}

// Every request passes the gates.
func TestOpenGatesAllocateNothing(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		c.ExchangeInfo(1)
		gates := c.Nodes[0].Rep.Health
		synctest.Wait()
		allocations := testing.AllocsPerRun(100, func() {
			err := cmp.Or(gates.CanAuthenticate(), gates.CanRead(0), gates.CanWrite(0), gates.Refusal(health.StopsApplying))
			if err != nil {
				t.Fatal(err)
			}
		})
		if allocations != 0 {
			t.Errorf("%v allocations", allocations)
		}
	})
}
