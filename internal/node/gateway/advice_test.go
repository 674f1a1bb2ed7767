package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/divergence"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

// probe is a status.Probe that knows the members, and what a test tells it.
type probe struct {
	self           dsv.MemberStatus
	others         []dsv.MemberStatus
	start          status.StartState
	copies         map[dsv.NodeID]divergence.Copy
	missingKeepers int
}

func (p *probe) Self() dsv.MemberStatus                         { return p.self }
func (p *probe) Members() []dsv.MemberStatus                    { return slices.Clone(p.others) }
func (p *probe) Copy(id dsv.NodeID) divergence.Copy             { return p.copies[id] }
func (p *probe) StartState(dsv.NodeID) status.StartState        { return p.start }
func (p *probe) MissingKeepers() int                            { return p.missingKeepers }
func (*probe) Keepers() []dsv.KeeperStatus                      { return nil }
func (*probe) Findings() []*health.Finding                      { return nil }
func (*probe) Certificates() []dsv.Certificate                  { return nil }
func (*probe) LastInfo(dsv.NodeID) *wire.Info                   { return nil }
func (*probe) Backups(map[dsv.NodeID]*wire.Info) status.Backups { return status.Backups{} }

func (*probe) Placement() (placement.Zones, dsv.KeeperSet) { return nil, dsv.KeeperSet{} }

// observer asks one node for the status.
type observer struct {
	probe
	c        *core.Cluster
	node     *core.Node
	gw       *gateway.Gateway
	reporter *status.Reporter
}

func observe(c *core.Cluster, i int) *observer {
	n := c.Nodes[i]
	o := &observer{c: c, node: n}
	for _, other := range c.Nodes {
		if other != n {
			o.others = append(o.others, dsv.MemberStatus{Node: other.ID, State: "alive", Addr: string(other.ID) + ":8400"})
		}
	}
	cfg := n.GatewayConfig(&o.probe)
	o.gw = gateway.New(cfg)
	o.reporter = cfg.Status
	return o
}

// findings returns the findings for a token, one on each line.
func (o *observer) findings(token dsv.Secret) string {
	st, err := o.gw.Cluster.Status(o.c.T.Context(), o.node.As(token))
	o.c.Must(err)
	return lines(st.Findings)
}

func lines(findings []dsv.Finding) string {
	var text strings.Builder
	for _, f := range findings {
		fmt.Fprintf(&text, "[%s] %s | %s | %s\n", f.ID, f.Text, f.Next, f.Runbook)
	}
	return text.String()
}

// expect fails the test unless text has each of the phrases. It must lack those that begin with "!".
func expect(t *testing.T, text string, phrases ...string) {
	t.Helper()
	for _, phrase := range phrases {
		words, unwanted := strings.CutPrefix(phrase, "!")
		if strings.Contains(text, words) == unwanted {
			t.Errorf("want %q in:\n%s", phrase, text)
		}
	}
}

func TestAdviceOnASealedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		c.Nodes[4].Stop()
		o := observe(c, 0)
		o.others[3].Sealed = true
		waiting := func(kind *health.Kind) status.StartState {
			return status.StartState{Level: format.Newest, Waiting: kind.ID()}
		}
		for start, phrases := range map[status.StartState][]string{
			{}:                                  {"n5 is sealed, or still starting", "| Wait"},
			waiting(health.Starting):            {"n5 is sealed, or still starting", "| Wait"},
			waiting(health.DatabaseUnreachable): {"log in there", "password", "database-away.md", "!Wait"},
			waiting(health.VersionTooOld):       {"too old", "Install the version", "upgrade.md", "!Wait"},
			waiting(health.RootKeyMissing):      {"waits for its root key", "Start the keepers", "!Wait"},
			waiting(health.DiskFull):            {"its disk is full"},
			waiting(health.LogLost):             {"cannot finish starting", "!log rebuild", "!Wait"},

			{Level: format.Newest - 1, Waiting: health.Starting.ID()}: {"too old", "!Wait"},
			{Level: format.Newest, Waiting: "destroy it"}:             {"cannot finish starting", "!destroy"},
		} {
			o.start = start
			expect(t, o.findings(c.Token), append(phrases, "[member-sealed]")...)
		}

		o.start = status.StartState{}
		o.others[3].Software = "an earlier dsv"
		expect(t, o.findings(c.Token), "too old", "!Wait")
	})
}

func TestAdviceOnAMemberThatClaimsLostRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		o := observe(c, 0)
		o.copies = map[dsv.NodeID]divergence.Copy{"n5": {Node: "n5", Stance: divergence.Lost}}
		expect(t, o.findings(c.Token), "![members-disagree]") // Its own answer counts before gossip.

		c.Nodes[4].Stop()
		synctest.Wait()
		expect(t, o.findings(c.Token), "[members-disagree]", "applied on n5 are missing", "n5 runs, but", "!Start the nodes that are down, or check")
	})
}

func TestAdviceOnAMemberThatServesWithAnOldVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		c.Nodes[1].Describe.Set(func(i *wire.Info) { i.Level = format.Newest - 1 })
		expect(t, observe(c, 0).findings(c.Token), "n2 takes no writes: its version of DSV is too old", "Install the version")
	})
}

func TestAdviceOnAMemberWithoutShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		for _, member := range []struct {
			store, server string
			phrases       []string
		}{
			{"badger", "", []string{"may be running without its disk", "empty-disks.md"}},
			{"sqlite", "", []string{"may be running without its disk"}},
			{"postgres", "a", []string{"gone back in time", "database-away.md", "!disk", "!mount"}},
			{"memory", "", []string{"n2 is missing 10 shards", "!mount"}},
		} {
			c.Nodes[1].Describe.Set(func(i *wire.Info) {
				i.MissingShards, i.Store, i.StoreServer = 10, member.store, member.server
			})
			expect(t, observe(c, 0).findings(c.Token), member.phrases...)
		}
	})
}

func TestAdviceOnUnreadableVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Repair: true})
		appOnly, _ := c.Grant("app", auth.Observe|auth.List, "app")
		blind, _ := c.Grant("blind", auth.Observe, "")
		auditor, _ := c.Grant("auditor", auth.Observe|auth.Audit, "")
		c.Nodes[4].Stop()
		for _, namespace := range []string{"app", "other"} {
			c.Eventually(time.Minute, func() error {
				_, err := c.Nodes[0].Put(core.Path(namespace, "K"), "v")
				return err
			})
		}
		time.Sleep(5 * time.Second)
		c.Nodes[2].Wipe() // Two of the four shards are lost.
		c.Nodes[3].Wipe()
		for _, i := range []int{4, 2, 3} {
			c.Nodes[i].Start()
		}
		for _, n := range c.Nodes[2:] {
			n.Describe.Set(func(i *wire.Info) { i.Unreadable = n.Repair.Unreadable() })
		}
		c.Eventually(time.Minute, func() error {
			if n := slices.IndexFunc(c.Nodes[2:], func(n *core.Node) bool { return n.Repair.Unreadable() != 2 }); n >= 0 {
				return fmt.Errorf("n%d does not count both versions", n+3)
			}
			for _, i := range []int{0, 2} {
				if strings.Contains(observe(c, i).findings(c.Token), "[member-down]") {
					return fmt.Errorf("n%d has not reconnected to all nodes", i+1)
				}
			}
			return nil
		})

		noWrongAdvice := []string{"No node is down", "!Start the nodes", "!Wait", "!mount"}
		expect(t, observe(c, 0).findings(c.Token), append(noWrongAdvice, "dsvctl status --addr https://n3:8400 lists")...)
		o := observe(c, 2)
		o.self.Unreadable = o.node.Repair.Unreadable()
		expect(t, o.findings(c.Token), append(noWrongAdvice, "app:K version 1, other:K version 1")...)
		expect(t, o.findings(appOnly), "app:K version 1, and 1 more", "!other:K")
		expect(t, o.findings(blind), "a token that may list", "!:K")
		o.findings(c.Token)
		expect(t, lines(o.reporter.Findings()), "[unreadable]", "!:K") // Probes and the log show these.

		c.Protect("app")
		time.Sleep(5 * time.Second)
		expect(t, o.findings(auditor), "app:K version 1 by token:", "!other:K")
		expect(t, o.findings(appOnly), "audit the protected ones", "!:K")

		c.Nodes[0].Stop()
		time.Sleep(5 * time.Second)
		expect(t, o.findings(c.Token), "Start the nodes that are down", "!No node is down")
	})
}

func TestAdviceOnKeepers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		c.Nodes[1].Describe.Set(func(i *wire.Info) { i.KeyAtRisk, i.TooFewKeepers = true, true })
		c.Nodes[2].Describe.Set(func(i *wire.Info) { i.KeyAtRisk = true })
		o := observe(c, 0)
		o.self.KeyAtRisk = true
		expect(t, o.findings(c.Token), "no spare keeper holds a share of the root keys of n1, n3", "n2 needs the key custodians")
		o.missingKeepers = 1
		expect(t, o.findings(c.Token), "too few keepers hold a share of the root keys of n1, n2", "n3 will need the key custodians")
	})
}

func TestAdviceOnKafka(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		o := observe(c, 0)
		address := c.Broker.Addrs()[0]
		c.CutLog(0)
		time.Sleep(5 * time.Second)
		expect(t, o.findings(c.Token), "Kafka does not answer at "+address, "!ACL")
		c.HealLog(0)
		c.Must(c.Broker.Close())
		time.Sleep(5 * time.Second)
		expect(t, o.findings(c.Token), "Kafka refuses connections at "+address, "Start the broker", "!ACL")
	})
}
