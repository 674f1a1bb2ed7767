package node

import (
	"errors"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// restartBrokers is the next step if only brokers have an old certificate. A renewal covers all certificates, so the
// brokers' has been renewed too, but Kafka reads it only when it starts.
const restartBrokers = "Run dsvctl certs push --dir DIR, which restarts the brokers of dsv-kafka. " +
	"Give other brokers the renewed certificate, and restart them one at a time."

// withoutKafka lists what a node finds when it cannot connect to a broker.
var withoutKafka = []*health.Kind{
	health.LogDown, health.LogUnreached, health.LogCutOff, health.LogThroughPeers, health.BrokersOutOfSync,
	health.BrokerDown,
}

// certificateExpiries returns when certificates expire: those of this node, and those that other processes have
// presented to it in the last minutes.
func (n *Node) certificateExpiries() []identity.Expiry {
	return slices.Concat(lists.Map(n.creds.ids, (*identity.Identity).Expiries)...)
}

// certificateFindings returns a finding for each certificate that expires soon or has expired, and one if a broker's
// passes for this node's.
func (n *Node) certificateFindings() []*health.Finding {
	findings := expiryFindings(n.certificateExpiries(), n.creds.id != nil && n.creds.id.Expired())
	if n.creds.id != nil && n.creds.id.BrokerPassesAs(n.creds.apiID) {
		findings = append(findings, health.BrokerPassesAsNode.Newf("the brokers' certificate has this node's host name and authority, "+
			"so curl and Vault's clients would give their tokens to whoever has its key"))
	}
	return findings
}

// expiryFindings implements certificateFindings. ownExpired is about the certificate that other nodes and Kafka see.
func expiryFindings(expiries []identity.Expiry, ownExpired bool) []*health.Finding {
	old := lists.FilterMap(expiries, func(e identity.Expiry) (identity.Expiry, bool) { return e, e.Warning() != "" })
	onlyBrokers := !slices.ContainsFunc(old, func(e identity.Expiry) bool { return e.Role != identity.RoleBroker })
	return lists.Map(old, func(e identity.Expiry) *health.Finding {
		f := health.CertificateExpires.Because(errors.New(e.Warning()))
		if onlyBrokers {
			f = f.WithNext(restartBrokers)
		}
		date := e.At.UTC().Format(time.DateOnly)
		if time.Now().Before(e.At) {
			return f.About(e.Owner(), "the certificates of %s are valid only until "+date)
		}
		switch {
		case e.Role == identity.RoleBroker:
			f = f.Explaining(withoutKafka...)
		case e.Role == identity.RoleNode && ownExpired:
			f = f.Explaining(withoutKafka...).Explaining(health.MemberDown, health.MachineDown, health.MachineCutOff)
		}
		return f.About(e.Owner(), "the certificates of %s expired on "+date)
	})
}
