package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/operator/membership"
)

const (
	// proofPatience is how long a member has to prove its key. A firewall makes each status take that long. It counts
	// twice if the cluster is not healthy, since then the answers matter more.
	proofPatience = time.Second
	// memberPatience is how long a member has for its status, which takes seconds while Kafka is silent.
	memberPatience = 4 * time.Second
	// secondLookAfter is the pause before a difference that lag could explain is looked at again.
	secondLookAfter = time.Second
	// maxMembersAsked bounds the connections that a lying node can cause.
	maxMembersAsked = 256
)

// memberAnswer is what one address has answered to a request for its status.
type memberAnswer struct {
	node     dsv.NodeID // empty if the address is no member's, and has not told
	addr     string
	status   dsv.Status
	err      error
	unproven bool // it runs, but has not proved the member's key, and so got no token
}

// statusRound has the answers of all members at about one time.
type statusRound struct {
	shown   dsv.Status     // of the node that was named
	answers []memberAnswer // one for each member of shown, in that order
}

// clusterStatus returns the status of a node that was named, compared with those of all members that answer.
func (a *app) clusterStatus(ctx context.Context, c *client.Client) (comparedStatus, error) {
	first, err := a.askMembers(ctx, c)
	if err != nil {
		return comparedStatus{}, err
	}
	if !first.inDoubt() {
		return first.compare(first), nil
	}
	if !sleep.For(ctx, secondLookAfter) {
		return comparedStatus{}, ctx.Err()
	}
	second, err := a.askMembers(ctx, c)
	if err != nil {
		return comparedStatus{}, err
	}
	return second.compare(first), nil
}

// askMembers asks a node that was named, and then all others at once. It fails only if no named node gives a status.
func (a *app) askMembers(ctx context.Context, c *client.Client) (statusRound, error) {
	shown, err := c.Status(ctx)
	if refusesToken(err) && len(a.set.Addr) > 1 { // The token may be from records that only some members have.
		named := askEach(ctx, c, a.namedAddresses(nil), nil)
		i := slices.IndexFunc(named, func(n memberAnswer) bool { return n.err == nil })
		if i < 0 {
			return statusRound{}, err
		}
		shown = named[i].status
		c, err = c.At(named[i].addr, "")
		if err == nil {
			defer c.Close()
		}
	}
	if err != nil {
		return statusRound{}, err
	}

	members := shown.Members[:min(len(shown.Members), maxMembersAsked)]
	others := lists.Pick(members, func(m dsv.MemberStatus) (memberAnswer, bool) {
		return memberAnswer{node: m.Node, addr: m.Addr}, m.Node != shown.Node
	})
	if len(a.set.Addr) > 1 { // A node may be in reach only under another name, as through a forwarded port.
		others = append(others, a.namedAddresses(members)...)
	}
	heard := askEach(ctx, c, others, a.prover(ctx, c, shown))
	return statusRound{shown, lists.Map(members, func(m dsv.MemberStatus) memberAnswer { return pickAnswer(m, shown, heard) })}, ctx.Err()
}

// namedAddresses returns the addresses that the user has named, without those of members.
func (a *app) namedAddresses(members []dsv.MemberStatus) []memberAnswer {
	known := addrs(lists.Map(members, func(m dsv.MemberStatus) string { return m.Addr }))
	return lists.Pick(a.set.Addr, func(addr string) (memberAnswer, bool) {
		return memberAnswer{addr: addr}, !known.Covers(addrs{addr})
	})
}

// prover returns a function that says whether an address may get the token: either the user has named it, or the
// member proves its key there.
func (a *app) prover(ctx context.Context, c *client.Client, shown dsv.Status) func(memberAnswer) error {
	patience := proofPatience
	if shown.State != dsv.Healthy {
		patience *= 2
	}
	scope := sync.OnceValues(func() (dsv.SettingScope, error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		return c.SettingScope(ctx)
	})
	return func(m memberAnswer) error {
		if a.set.Addr.Covers(addrs{m.addr}) {
			return nil
		}
		scope, err := scope()
		if err != nil {
			return dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "no token was sent, since the members' keys are not known: "+err.Error())
		}
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		return membership.ProveMember(ctx, scope, m.node, m.addr)
	}
}

// askEach completes each of targets with its answer. With a nil prove, all addresses must be the user's own.
func askEach(ctx context.Context, c *client.Client, targets []memberAnswer, prove func(memberAnswer) error) []memberAnswer {
	lists.AtOnce(targets, func(i int, m memberAnswer) {
		if prove != nil {
			m.err = prove(m)
			m.unproven = dsv.KindOf(m.err) == dsv.KindConflict
		}
		if m.err == nil {
			m.status, m.err = statusAt(ctx, c, m)
		}
		targets[i] = m
	})
	return targets
}

func statusAt(ctx context.Context, c *client.Client, m memberAnswer) (dsv.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, memberPatience)
	defer cancel()
	alone, err := c.At(m.addr, m.node)
	if err != nil {
		return dsv.Status{}, err
	}
	defer alone.Close()
	return alone.Status(ctx)
}

// pickAnswer returns the answer of a member. The one from its own address counts before those from other addresses.
func pickAnswer(m dsv.MemberStatus, shown dsv.Status, heard []memberAnswer) memberAnswer {
	own := memberAnswer{node: m.Node, addr: m.Addr, status: shown}
	if m.Node == shown.Node {
		return own
	}
	own.err = dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "another node answers at its address")
	own.status = dsv.Status{}
	for _, h := range heard {
		isMember := h.err == nil && h.status.Node == m.Node && h.status.Cluster == shown.Cluster
		switch {
		case isMember && (h.node == m.Node || h.node == ""):
			h.node = m.Node
			return h
		case h.node == m.Node && h.err != nil:
			own = h
		}
	}
	return own
}

func refusesToken(err error) bool {
	return dsv.KindOf(err) == dsv.KindUnauthenticated || dsv.KindOf(err) == dsv.KindDenied
}
