package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

const runawayNamespace = "team/job"

// runaway is a token whose job writes large values without end.
type runaway struct {
	d       *drill
	token   auth.Token
	parent  *client.Client
	written []dsv.Path
	load    *steadyLoad
}

// runawaySteps has one token fill the small disks, while the others write on.
func (d *drill) runawaySteps() {
	r := &runaway{d: d}
	floor := int64(config.Default().Limits.FreeFloorBytes)
	leave := func(free int64) func(context.Context) error {
		return func(context.Context) error {
			for _, k := range d.disks {
				if err := k.Leave(free); err != nil {
					return err
				}
			}
			return nil
		}
	}
	d.Step("the small disks are nearly used up", leave(floor+96<<20))
	d.Step("the load begins, and a team gets a token", r.begin)
	d.Step("its job writes until it is refused, with a new child token each time", r.fill)
	d.Step("the others write on, and none of them was refused", r.othersWrite)
	d.Step("status names the token and its namespace", r.named)
	d.Step("the nodes with small disks are killed and started, one at a time", r.restart)
	d.Step("the job is still refused", r.stillRefused)
	d.Step("something else takes the disks below their floor", leave(floor-16<<20))
	d.Step("a write is refused, with the reason", d.refused(dsv.CodeDiskFull))
	d.Step("a child token and then the token are revoked", r.revoke)
	d.Step("its secrets are deleted, destroyed and purged through a full node", r.purge)
	d.Step("writes resume by themselves", func(ctx context.Context) error { return r.load.writes.goOn(ctx) })
	d.Step("the disks are filled to the last byte, a token is revoked, and reads go on", r.revokeWithoutRoom)
	d.Step("the load ends, and the disks have room again", r.end)
}

// clientOf returns a client of all nodes that has a token. The caller closes it.
func (d *drill) clientOf(token dsv.Secret) (*client.Client, error) {
	return client.New(client.Config{Endpoints: d.c.Endpoints(), Token: token, CAFile: d.c.Layout().CACert()})
}

// issue returns a new token that may write and read below a prefix, and its client, which the caller closes.
func (d *drill) issue(ctx context.Context, name, prefix string) (auth.Token, *client.Client, error) {
	request := auth.TokenRequest{Name: name, Prefixes: []string{prefix}, Verbs: []string{"create", "update", "read"}}
	token, err := d.c.Issue(ctx, d.clients[0], request)
	if err != nil {
		return token, nil, err
	}
	cl, err := d.clientOf(token.Text())
	return token, cl, err
}

func (r *runaway) begin(ctx context.Context) (err error) {
	r.load = r.d.startSteadyLoad(ctx)
	r.token, r.parent, err = r.d.issue(ctx, "runaway", "team")
	return err
}

// child returns the client of a new child token. The caller closes it.
func (r *runaway) child(ctx context.Context) (*client.Client, error) {
	login, err := r.parent.CreateChildToken(ctx, time.Hour)
	if err != nil {
		return nil, err
	}
	return r.d.clientOf(login.Token)
}

// write stores one large value as a new child.
func (r *runaway) write(ctx context.Context) error {
	child, err := r.child(ctx)
	if err != nil {
		return err
	}
	defer child.Close()
	p, err := dsv.ParsePath(runawayNamespace, rand.Text())
	if err != nil {
		return err
	}
	_, err = child.Create(ctx, p, dsv.SecretOf(make([]byte, 1_000_000)), nil)
	if err == nil {
		r.written = append(r.written, p)
	}
	return err
}

func (r *runaway) fill(ctx context.Context) error {
	var err error
	for err == nil {
		err = r.write(ctx)
	}
	if dsv.KindOf(err) != dsv.KindDiskFull {
		return err
	}
	r.d.Note("after %d values: %s", len(r.written), dsv.AsError(err).Detail)
	return nil
}

func (r *runaway) othersWrite(ctx context.Context) error {
	if err := r.load.writes.goOn(ctx); err != nil {
		return err
	}
	refused := func(w ledger.Write) bool { return dsv.CodeOf(w.Err) == dsv.CodeDiskFull }
	if slices.ContainsFunc(r.d.ledger.Writes(), refused) {
		return errors.New("a write of the load was refused for lack of space")
	}
	return nil
}

// named asks the last node, whose own disk has room.
func (r *runaway) named(ctx context.Context) error {
	return cluster.Retry(ctx, time.Minute, func() error {
		st, err := r.d.nodes[len(r.d.nodes)-1].Status(ctx)
		if err != nil {
			return err
		}
		for _, f := range st.Findings {
			if strings.Contains(f.Text, `"runaway"`) && strings.Contains(f.Text, runawayNamespace) {
				r.d.Note("%s", f.Text)
				return nil
			}
		}
		return fmt.Errorf("status has %+v", st.Findings)
	})
}

func (r *runaway) restart(ctx context.Context) error {
	for i := range r.d.disks {
		node := r.d.c.Node(i)
		if err := errors.Join(node.Kill(), node.Start(), r.d.c.WaitReady(ctx, i)); err != nil {
			return err
		}
	}
	return r.load.writes.goOn(ctx)
}

// stillRefused allows a few more values, since a restart frees some space. Forgotten counts would allow dozens.
func (r *runaway) stillRefused(ctx context.Context) error {
	before := len(r.written)
	if err := r.fill(ctx); err != nil {
		return err
	}
	if more := len(r.written) - before; more > before/4 {
		return fmt.Errorf("it has written %d values before the restarts, and %d after them", before, more)
	}
	return nil
}

func (r *runaway) revoke(ctx context.Context) error {
	child, err := r.child(ctx)
	if err != nil {
		return err
	}
	defer child.Close()
	defer r.parent.Close()
	if err := child.RevokeSelf(ctx); err != nil {
		return err
	}
	if err := r.isRevoked(ctx, child); err != nil {
		return err
	}
	if err := r.d.c.PutAdminSetting(ctx, r.d.nodes[0], auth.Revocation(r.token.ID)); err != nil {
		return err
	}
	return r.isRevoked(ctx, r.parent)
}

func (r *runaway) isRevoked(ctx context.Context, cl *client.Client) error {
	if _, err := cl.Get(ctx, r.written[0], nil); dsv.KindOf(err) != dsv.KindUnauthenticated {
		return fmt.Errorf("the answer to a revoked token is %v", err)
	}
	return nil
}

func (r *runaway) purge(ctx context.Context) error {
	full := r.d.nodes[0]
	if _, err := full.Delete(ctx, r.written[0], nil); err != nil {
		return err
	}
	if _, err := full.DestroyAll(ctx, r.written[1], nil); err != nil {
		return err
	}
	for _, p := range r.written {
		if _, err := full.Purge(ctx, p, nil); err != nil {
			return err
		}
	}
	return nil
}

// revokeWithoutRoom revokes through a node that has stopped applying the log. Reads need one of the full nodes.
func (r *runaway) revokeWithoutRoom(ctx context.Context) error {
	token, cl, err := r.d.issue(ctx, "leaked", "team")
	if err != nil {
		return err
	}
	defer cl.Close()
	for _, k := range r.d.disks {
		if err := k.Fill(ctx); err != nil {
			return err
		}
	}
	err = cluster.Retry(ctx, time.Minute, func() error {
		return r.d.c.PutAdminSetting(ctx, r.d.nodes[0], auth.Revocation(token.ID))
	})
	if err != nil {
		return err
	}
	if err := cluster.Retry(ctx, 10*time.Second, func() error { return r.isRevoked(ctx, cl) }); err != nil {
		return err
	}
	return r.load.reads.goOn(ctx)
}

func (r *runaway) end(ctx context.Context) error {
	r.load.stop()
	return r.d.freeDisks(ctx)
}
