package apitest

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/request"
)

func (c *Gateway) Get(_ context.Context, _ *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error) {
	return c.read("get", p, o)
}

func (c *Gateway) Head(_ context.Context, _ *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error) {
	f, err := c.read("head", p, o)
	f.Value = dsv.Secret{}
	return f, err
}

func (c *Gateway) read(op string, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error) {
	if err := o.Check(); err != nil {
		return dsv.Found{}, err
	}
	err := c.enter(op)
	defer c.mu.Unlock()
	if err != nil {
		return dsv.Found{}, err
	}
	c.LastRead = o
	return c.find(p, o)
}

func (c *Gateway) find(p dsv.Path, o dsv.ReadOptions) (dsv.Found, error) {
	asked := func(v version, iv dsv.Interval) bool {
		switch {
		case o.Version != 0:
			return v.Version.Version == o.Version
		case !o.At.IsZero():
			return !o.At.Before(iv.From.Time) && (iv.To.IsZero() || o.At.Before(iv.To.Time))
		}
		return v.State == dsv.VersionCurrent
	}
	for _, v := range slices.Backward(c.secrets[p]) {
		for _, iv := range slices.Backward(v.Intervals) {
			if !asked(v, iv) {
				continue
			}
			if v.State == dsv.VersionDestroyed {
				return dsv.Found{}, errGone
			}
			f := dsv.Found{Namespace: p.NS.String(), Key: p.Key.String(), Version: v.Version.Version, Value: dsv.SecretOf(bytes.Clone(v.value)),
				ValidFrom: iv.From, ValidTo: iv.To, RequestedAt: v.RequestedAt, Author: v.Author, PaddedSize: v.PaddedSize, State: v.State, Position: c.position()}
			if o.Consistency == dsv.Local {
				f.Lag = 25 * time.Millisecond
			}
			return f, nil
		}
	}
	return dsv.Found{}, errNotFound
}

func (c *Gateway) History(_ context.Context, _ *gateway.Session, p dsv.Path, _ dsv.ReadOptions) (dsv.History, error) {
	err := c.enter("history")
	defer c.mu.Unlock()
	out := dsv.History{Namespace: p.NS.String(), Key: p.Key.String(), Position: c.position()}
	for _, v := range c.secrets[p] {
		out.Versions = append(out.Versions, v.Version)
		out.Authors = map[string]string{v.Author: "test"}
	}
	if err == nil && out.Versions == nil {
		err = errNotFound
	}
	return out, err
}

func (c *Gateway) Shards(_ context.Context, _ *gateway.Session, p dsv.Path) (dsv.Shards, error) {
	err := c.enter("shards")
	defer c.mu.Unlock()
	out := dsv.Shards{Namespace: p.NS.String(), Key: p.Key.String()}
	for _, v := range c.secrets[p] {
		out.Versions = append(out.Versions, dsv.VersionShards{Version: v.Version.Version, ShareSet: "set/0",
			Holders: []dsv.HolderShard{{Node: "n1", State: "good"}, {Node: "n2", Rank: 1, State: "good"}, {Node: "n3", Rank: 2, State: "good"}}})
	}
	if err == nil && out.Versions == nil {
		err = errNotFound
	}
	return out, err
}

func (c *Gateway) List(_ context.Context, _ *gateway.Session, ns dsv.Namespace, o dsv.ListOptions, _ ...parse.Selector) (dsv.Names, error) {
	err := c.enter("list")
	defer c.mu.Unlock()
	out := dsv.Names{Namespace: ns.String(), Names: []dsv.Name{}, Position: c.position()}
	for p, list := range c.secrets {
		if k := p.Key.String(); p.NS == ns && strings.HasPrefix(k, o.Prefix) && k > o.After && (o.Deleted || live(list)) {
			out.Names = append(out.Names, dsv.Name{Key: k, Version: uint64(len(list)), Deleted: !live(list)})
		}
	}
	slices.SortFunc(out.Names, func(a, b dsv.Name) int { return strings.Compare(a.Key, b.Key) })
	if len(out.Names) > o.Limit {
		out.Names = out.Names[:o.Limit]
		out.Next = out.Names[o.Limit-1].Key
	}
	return out, err
}

func (c *Gateway) Operation(_ context.Context, _ *gateway.Session, id dsv.TxID) (dsv.Outcome, error) {
	err := c.enter("operation")
	defer c.mu.Unlock()
	if err == nil && id.T0 > c.offset {
		err = dsv.E(dsv.KindGone, dsv.CodeForgotten, "the operation is older than 24 hours")
	}
	out := dsv.Outcome{Operation: id.String(), State: c.outcome, Position: c.position()}
	if c.outcome == dsv.Committed {
		out.Results = []dsv.Written{{Version: 1, ValidFrom: dsv.Time{Time: Epoch}}}
	}
	return out, err
}

func (c *Gateway) Read(_ context.Context, _ *gateway.Session, ns dsv.Namespace, asked []gateway.ReadQuery, how dsv.Consistency) (out []gateway.ReadResult, err error) {
	err = c.enter("read")
	defer c.mu.Unlock()
	for _, q := range asked {
		c.LastRead = dsv.ReadOptions{Version: q.Version, At: q.At, Consistency: how}
		f, missing := c.find(dsv.Path{NS: ns, Key: q.Key}, c.LastRead)
		if !q.Value {
			f.Value = dsv.Secret{}
		}
		out = append(out, gateway.ReadResult{Found: f, Err: missing})
	}
	return out, err
}

func (c *Gateway) Namespaces(_ context.Context, s *gateway.Session, o dsv.ListOptions) (dsv.Namespaces, error) {
	roots, err := s.AuthorizeListing(o.Prefix)
	if err != nil {
		return dsv.Namespaces{}, err
	}
	err = c.enter("namespaces")
	defer c.mu.Unlock()
	all := []string{}
	for p, list := range c.secrets {
		if slices.ContainsFunc(roots, func(r auth.Prefix) bool { return r.Covers(p.NS) }) && s.Can(gateway.OnSecret(auth.List, p)) && p.NS.String() > o.After && (o.Deleted || live(list)) {
			all = append(all, p.NS.String())
		}
	}
	slices.Sort(all)
	if all = slices.Compact(all); len(all) > o.Limit {
		return dsv.Namespaces{Namespaces: all[:o.Limit], Next: all[o.Limit-1]}, err
	}
	return dsv.Namespaces{Namespaces: all}, err
}

func (c *Gateway) Changes(_ context.Context, _ *gateway.Session, ns dsv.Namespace, prefix string, from *dsv.Position) (dsv.Changes, error) {
	if from != nil {
		time.Sleep(50 * time.Millisecond)
	}
	err := c.enter("watch")
	defer c.mu.Unlock()
	out := dsv.Changes{Changes: []dsv.Name{}, Position: c.position()}
	for p, at := range c.changed {
		if list := c.secrets[p]; from != nil && p.NS == ns && at > from.Offset && strings.HasPrefix(p.Key.String(), prefix) {
			out.Changes = append(out.Changes, dsv.Name{Key: p.Key.String(), Version: uint64(len(list)), Deleted: !live(list)})
		}
	}
	return out, err
}

func (c *Gateway) IdempotencyKeyState(*gateway.Session, dsv.Namespace, string) (request.KeyState, error) {
	return request.KeyUndecided, nil
}

func (c *Gateway) AcquireCPU(context.Context, *gateway.Session) (func(), error) {
	return func() {}, nil
}

// Lag implements api.Secrets.
func (c *Gateway) Lag(dsv.Namespace) time.Duration { return 0 }
