package status

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// outages has the text and the next step for each cause of a Kafka outage. The addresses of the brokers are appended to
// the text.
var outages = map[commitlog.Cause]struct{ text, next string }{
	commitlog.TopicsRefused: {"Kafka lacks a topic, or an ACL for it",
		"With dsv-kafka, dsvctl install --dir DIR repairs the ACLs. The node's log says what is missing."},
	commitlog.LoginRefused: {"Kafka refuses this node's login",
		"Check the node's user and password for Kafka."},
	commitlog.NoLeader: {"a partition has no leader",
		"Start the brokers that are down, once their disks have room. Those of dsv-kafka elect a leader within about a minute. " +
			"If they do not, run dsvctl log elect on a broker's machine."},
	commitlog.TakesNoRecords: {"the brokers answer, but acknowledge no records",
		"Check that enough brokers are in sync, and that their disks have room."},
	commitlog.BrokerUnresponsive: {"Kafka does not answer at ",
		"Check that the broker and its machine run, and the network to it."},
	commitlog.BrokerRefuses: {"Kafka refuses connections at ",
		"Start the brokers that are down, once their disks have room. If they run, open their port in the firewall."},
	commitlog.BrokerUnresolved: {"the host name does not resolve in ",
		"Add the broker's host to DNS."},
	commitlog.BrokerTLS: {"the TLS handshake with Kafka fails at ",
		"Check the certificates of the broker and of this node, and their CAs."},
	commitlog.WithholdsRecords: {"Kafka answers, but has not delivered records that other nodes have read",
		"Check that the node reaches the current leaders in Kafka."},
}

// withOutage adds to a finding why Kafka does not serve this node, if the cause is known.
func withOutage(f *health.Finding, o commitlog.Outage) *health.Finding {
	seen, ok := outages[o.Cause]
	if !ok {
		return f
	}
	return f.Kind.Newf("%w: %s%s", f.Cause, seen.text, strings.Join(o.Brokers, ", ")).WithNext(seen.next)
}

// logDown returns the finding about a log that is down. ledBy names its leaders.
func logDown(o commitlog.Outage, ledBy string) *health.Finding {
	f := withOutage(health.LogDown.Because(replica.ErrLogDown), o)
	if o.Cause != commitlog.TakesNoRecords {
		return f
	}
	return f.Kind.Newf("%w%s", f.Cause, ledBy).WithNext(outages[o.Cause].next)
}

// brokerDown returns the finding about a broker that the given nodes do not reach. If Kafka counts it as in sync
// although it is silent, the broker runs and its port is blocked.
func brokerDown(b commitlog.BrokerContact, nodes string, inSync bool) *health.Finding {
	name := fmt.Sprint("Kafka broker ", b.ID)
	if b.Addr != "" {
		name += " at " + b.Addr
	}
	switch {
	case b.Silence.OfBroker() && b.Silence != commitlog.BrokerUnresponsive && b.Addr != "":
		seen := outages[b.Silence]
		return health.BrokerDown.Newf("broker %d is out of reach: %s%s", b.ID, seen.text, b.Addr).WithNext(seen.next)
	case inSync:
		return health.BrokerDown.Newf("%s does not answer %s, although Kafka counts it as running", name, nodes).
			WithNext("Open the broker's port in the firewall of that machine. Do not stop another broker meanwhile.")
	}
	return health.BrokerDown.Newf("%s does not answer %s", name, nodes)
}

// throughPeers returns the finding about a member that pulls the log from its peers, with the cause that it reports.
// The text names no broker, because members do not send each other those addresses.
func throughPeers(node dsv.NodeID, cause commitlog.Cause) *health.Finding {
	const text = "%s cannot read from Kafka, and gets the log from the other nodes instead"
	seen, ok := outages[cause]
	switch {
	case !ok:
		return health.LogThroughPeers.Newf(text, node)
	case cause.OfBroker():
		return health.LogThroughPeers.Newf(text+". It reports: %sa broker's address", node, seen.text)
	}
	return health.LogThroughPeers.Newf(text+". It reports: %s", node, seen.text)
}
