package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/core"
)

// smallDisks gives every node a disk with so many bytes above its floor.
func smallDisks(c *core.Cluster, spare int64) (disks []*core.Disk) {
	for _, n := range c.Nodes {
		d := n.FillableDisk()
		d.Spare.Store(spare)
		disks = append(disks, d)
	}
	c.WaitSettled(time.Minute)
	return disks
}

func TestTheHeaviestWriterIsRefusedFirst(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		disks := smallDisks(c, 4<<20)
		n := c.Nodes[0]
		team, _ := c.Grant("team", auth.Create|auth.Read, "team")
		observer, _ := c.Grant("observer", auth.Observe, "")
		time.Sleep(time.Second)
		written := 0
		writeAsNewChild := func() error {
			child, err := n.Gateway.Logins.CreateChild(ctx, n.As(team), dsv.ChildRequest{})
			c.Must(err)
			large := request{Path: core.Path("team/job", fmt.Sprint("K", written)), Value: dsv.SecretOf(make([]byte, 1_000_000))}
			_, err = send(n, dsv.OpCreate, n.As(child.Token), large)
			return err
		}
		wantRefused := func(when string) {
			t.Helper()
			err := writeAsNewChild()
			if dsv.KindOf(err) != dsv.KindDiskFull || !strings.Contains(err.Error(), "its share") {
				t.Fatalf("%s, after %d values: %v", when, written, err)
			}
			put(t, n, "OTHER", when)
		}
		for written < 20 && writeAsNewChild() == nil {
			written++
		}
		wantRefused("at first")

		time.Sleep(2 * time.Second)
		for _, n := range c.Nodes {
			n.Stop()
			n.Start()
			n.Ready()
		}
		c.WaitSettled(time.Minute)
		wantRefused("after a restart")

		for named, s := range map[bool]*gateway.Session{true: n.Session(), false: n.As(observer)} {
			st, err := n.Gateway.Cluster.Status(ctx, s)
			c.Must(err)
			text := st.Findings[health.Index(st.Findings, health.HeavyWriters)].Text
			if !strings.Contains(text, `the token "team"`) || strings.Contains(text, "team/job") != named {
				t.Errorf("to %s, status says: %s", s.Caller.Name, text)
			}
		}

		_, err := send(n, dsv.OpPurge, n.Session(), request{Path: core.Path("team/job", "K0")})
		c.Must(err)
		c.WaitSettled(time.Minute)
		if err := writeAsNewChild(); err != nil {
			t.Errorf("after a purge: %v", err)
		}

		for _, d := range disks {
			d.Full.Store(true)
		}
		c.ExchangeInfo(3)
		st, err := n.Gateway.Cluster.Status(ctx, n.Session())
		c.Must(err)
		if health.Index(st.Findings, health.HeavyWriters) >= 0 {
			t.Errorf("a caller is blamed for disks that something else has filled: %+v", st.Findings)
		}
	})
}

func TestRemovalsAndRevocationsWorkBelowTheFloor(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		disks := smallDisks(c, 0)
		n := c.Nodes[0]
		put(t, n, "K", "v")
		for _, d := range disks {
			d.Low.Store(true)
			d.Spare.Store(-core.DiskFloor * 7 / 8)
		}
		if _, err := send(n, dsv.OpPut, n.Session(), write("K", "w")); dsv.CodeOf(err) != dsv.CodeDiskFull {
			t.Errorf("a put: %v", err)
		}
		for _, kind := range []dsv.OpKind{dsv.OpDelete, dsv.OpDestroy, dsv.OpPurge} {
			if _, err := send(n, kind, n.Session(), request{Path: path("K"), All: kind == dsv.OpDestroy}); err != nil {
				t.Errorf("%v: %v", kind, err)
			}
		}
		child, err := n.Gateway.Logins.CreateChild(ctx, n.Session(), dsv.ChildRequest{})
		c.Must(err)
		c.Must(n.Gateway.Logins.RevokeSelf(ctx, n.As(child.Token)))
		if _, err := c.Nodes[1].Gateway.Auth.Authenticate(ctx, child.Token); dsv.KindOf(err) != dsv.KindUnauthenticated {
			t.Errorf("a revoked child: %v", err)
		}
	})
}
