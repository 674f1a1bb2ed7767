package gateway_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func namespace(name string) dsv.Namespace { return core.Path(name, "K").NS }

func enable(n *core.Node, s *gateway.Session, mount string) error {
	_, err := n.Gateway.Mounts.EnableMount(ctx, s, namespace(mount), dsv.MountChange{Version: 1}, gateway.Meta{})
	return err
}

func wantMount(t *testing.T, n *core.Node, ns, want string, disabled bool) {
	t.Helper()
	if got, err := n.Gateway.Mounts.MountOf(ctx, n.Session(), namespace(ns)); err != nil || got.Path != want || got.Disabled != disabled {
		t.Fatalf("the mount of %s is %+v, %v", ns, got, err)
	}
}

func TestOneOfTwoRacingMountsWins(t *testing.T) {
	bubble(t, core.Options{Partitions: 4}, func(t *testing.T, c *core.Cluster) {
		errs := make([]error, 4)
		lists.Parallel([]string{"kv/a", "kv/a/b", "kv/same", "kv/same"}, func(i int, mount string) {
			c.DelayLog(i, 20*time.Millisecond)
			errs[i] = enable(c.Nodes[i], c.Nodes[i].Session(), mount)
		})
		if dsv.CodeOf(errs[0])+dsv.CodeOf(errs[1]) != dsv.CodeExists || errs[2] != nil || errs[3] != nil {
			t.Fatal(errs)
		}
	})
}

func TestALaggingNodeTellsNoOtherMount(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, slow := c.Nodes[0], c.Nodes[1]
		_, err := slow.Gateway.Mounts.AppliedMount(namespace("kv/prod")) // This fills its cache.
		c.Must(err)
		c.DelayLog(1, 200*time.Millisecond)
		c.Must(enable(n, n.Session(), "kv/prod"))
		if got, err := slow.Gateway.Mounts.AppliedMount(namespace("kv/prod")); err != nil || got.Version != 1 {
			t.Fatalf("enabling has not waited: %+v, %v", got, err)
		}
		c.CutLog(1)
		c.Must(enable(n, n.Session(), "kv/test"))
		_, err = slow.Gateway.Mounts.MountOf(ctx, slow.Session(), namespace("kv/test/db"))
		kind(t, "at a node that lacks the record", err, dsv.KindUnavailable)
	})
}

func TestMountsAreFoundWithoutTheLog(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		c.Must(enable(n, n.Session(), "app"))
		c.Begin("app", create("UNDECIDED", "v")).PrepareAt(0, 1, 2, 3, 4)
		for i := range c.Nodes {
			c.CutLog(i)
		}
		time.Sleep(time.Minute)
		wantMount(t, n, "app/db", "app", false)
	})
}

// The gateway takes the caller for one with all rights.
func TestHoldersDemandTheWholeMount(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		const verbs = "=read,list,create,update,destroy"
		n := c.Nodes[0]
		try := func(name, rule string) error {
			token, _ := c.TokenWith(name, core.Rules(rule))
			c.WaitSettled(time.Minute)
			s, caller := n.As(token), *n.Session().Caller
			caller.ID = s.Caller.ID
			s.Caller = &caller
			return enable(n, s, "kv/prod")
		}
		for i, rule := range []string{"kv/test" + verbs, "kv/prod:K" + verbs, "kv except kv/prod/pay" + verbs, "kv=read,list,create,update"} {
			kind(t, rule, try(fmt.Sprint("r", i), rule), dsv.KindDenied)
		}
		c.Must(try("owner", "kv/prod"+verbs))
	})
}

func TestDisablingResumesAfterACrash(t *testing.T) {
	bubble(t, core.Options{Partitions: 2}, func(t *testing.T, c *core.Cluster) {
		const folders = 20
		n, other := c.Nodes[0], c.Nodes[1]
		c.Must(enable(n, n.Session(), "kv/prod"))
		for i := range folders {
			_, err := n.Put(core.Path(fmt.Sprint("kv/prod/", i), "K"), "v")
			c.Must(err)
		}
		left := func() int {
			page, err := other.Gateway.Secrets.Namespaces(ctx, other.Session(), dsv.ListOptions{Limit: folders, Deleted: true})
			c.Must(err)
			return len(page.Namespaces)
		}

		c.DelayLog(0, 100*time.Millisecond)
		request, cut := context.WithCancel(ctx)
		ended := make(chan error)
		go func() {
			ended <- n.Gateway.Mounts.DisableMount(request, n.Session(), namespace("kv/prod"), false, gateway.Meta{})
		}()
		for try := 0; try < 1000 && left() == folders; try++ {
			time.Sleep(10 * time.Millisecond)
		}
		cut()
		err := <-ended
		n.Crash()
		if err == nil || left() == 0 || left() == folders {
			t.Fatalf("%d secrets are left after %v", left(), err)
		}
		wantMount(t, other, "kv/prod", "kv/prod", false)

		c.Must(other.Gateway.Mounts.DisableMount(ctx, other.Session(), namespace("kv/prod"), false, gateway.Meta{}))
		wantMount(t, other, "kv/prod", "kv/prod", true)
		if left() != 0 {
			t.Fatalf("%d secrets are left", left())
		}
	})
}
