package statuscmd

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/operator/membership"
)

const (
	// proofTimeout is how long a member has to prove its key. A firewall makes each status take that long. It counts
	// twice if the cluster is not healthy, since then the answers matter more.
	proofTimeout = time.Second
	// memberTimeout is how long a member has for its status, which takes seconds while Kafka is silent.
	memberTimeout = 4 * time.Second
	// recheckDelay is the delay before a difference that lag could explain is checked again.
	recheckDelay = time.Second
	// maxMembersQueried bounds the connections that a lying node can cause.
	maxMembersQueried = 256
)

// memberAnswer is what one address has answered to a request for its status.
type memberAnswer struct {
	node     dsv.NodeID // empty if the address is no member's, and has not answered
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
func clusterStatus(ctx context.Context, a *cmdutil.App, c *client.Client) (comparedStatus, error) {
	first, err := queryMembers(ctx, a, c)
	if err != nil {
		return comparedStatus{}, err
	}
	if !first.needsRecheck() {
		return first.compare(first), nil
	}
	if !sleep.For(ctx, recheckDelay) {
		return comparedStatus{}, ctx.Err()
	}
	second, err := queryMembers(ctx, a, c)
	if err != nil {
		return comparedStatus{}, err
	}
	return second.compare(first), nil
}

// queryMembers queries a node that was named, and then all others at once. It fails only if no named node gives a status.
func queryMembers(ctx context.Context, a *cmdutil.App, c *client.Client) (statusRound, error) {
	shown, err := c.Status(ctx)
	if refusesToken(err) && len(a.Settings.Addr) > 1 { // The token may be from records that only some members have.
		named := queryEach(ctx, c, namedAddresses(a, nil), nil)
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

	members := shown.Members[:min(len(shown.Members), maxMembersQueried)]
	others := lists.FilterMap(members, func(m dsv.MemberStatus) (memberAnswer, bool) {
		return memberAnswer{node: m.Node, addr: m.Addr}, m.Node != shown.Node
	})
	if len(a.Settings.Addr) > 1 { // A node may be in reach only under another name, as through a forwarded port.
		others = append(others, namedAddresses(a, members)...)
	}
	answers := queryEach(ctx, c, others, prover(ctx, a, c, shown))
	return statusRound{shown, lists.Map(members, func(m dsv.MemberStatus) memberAnswer { return pickAnswer(m, shown, answers) })}, ctx.Err()
}

// namedAddresses returns the addresses that the user has named, without those of members.
func namedAddresses(a *cmdutil.App, members []dsv.MemberStatus) []memberAnswer {
	known := contexts.Addrs(lists.Map(members, func(m dsv.MemberStatus) string { return m.Addr }))
	return lists.FilterMap(a.Settings.Addr, func(addr string) (memberAnswer, bool) {
		return memberAnswer{addr: addr}, !known.Covers(contexts.Addrs{addr})
	})
}

// prover returns a function that says whether an address may get the token: either the user has named it, or the
// member proves its key there.
func prover(ctx context.Context, a *cmdutil.App, c *client.Client, shown dsv.Status) func(memberAnswer) error {
	timeout := proofTimeout
	if shown.State != dsv.Healthy {
		timeout *= 2
	}
	scope := sync.OnceValues(func() (dsv.SettingScope, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return c.SettingScope(ctx)
	})
	return func(m memberAnswer) error {
		if a.Settings.Addr.Covers(contexts.Addrs{m.addr}) {
			return nil
		}
		scope, err := scope()
		if err != nil {
			return dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "no token was sent, since the members' keys are not known: "+err.Error())
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return membership.ProveMember(ctx, scope, m.node, m.addr)
	}
}

// queryEach completes each of targets with its answer. With a nil prove, all addresses must be the user's own.
func queryEach(ctx context.Context, c *client.Client, targets []memberAnswer, prove func(memberAnswer) error) []memberAnswer {
	lists.Parallel(targets, func(i int, m memberAnswer) {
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
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	alone, err := c.At(m.addr, m.node)
	if err != nil {
		return dsv.Status{}, err
	}
	defer alone.Close()
	return alone.Status(ctx)
}

// pickAnswer returns the answer of a member. The one from its own address counts before those from other addresses.
func pickAnswer(m dsv.MemberStatus, shown dsv.Status, answers []memberAnswer) memberAnswer {
	own := memberAnswer{node: m.Node, addr: m.Addr, status: shown}
	if m.Node == shown.Node {
		return own
	}
	own.err = dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "another node answers at its address")
	own.status = dsv.Status{}
	for _, h := range answers {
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
