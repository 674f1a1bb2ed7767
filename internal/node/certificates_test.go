package node

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/protocol/health"
)

func TestFirstFindingNamesTheCureForCertificates(t *testing.T) {
	future, past := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	node := func(at time.Time) identity.Expiry {
		return identity.Expiry{Subject: "node n1", Role: identity.RoleNode, At: at}
	}
	broker := func(at time.Time) identity.Expiry {
		return identity.Expiry{Subject: "broker broker", Role: identity.RoleBroker, Host: "vault2", At: at}
	}
	logDown, memberDown := health.LogDown.Newf("the log is down"), health.MemberDown.Newf("n2 is down")
	for name, c := range map[string]struct {
		old        []identity.Expiry
		ownExpired bool
		others     []*health.Finding
		first      string // is in the text of the first finding
		next       string
	}{
		"all end soon":       {[]identity.Expiry{node(future), broker(future)}, false, nil, "node n1", "certs renew --dir DIR --push"},
		"a broker's is left": {[]identity.Expiry{broker(future)}, false, nil, "broker vault2", "certs push"},
		"it has expired":     {[]identity.Expiry{broker(past)}, false, []*health.Finding{logDown}, "broker vault2", "certs push"},
		"all have expired": {
			[]identity.Expiry{node(past), broker(past)}, true, []*health.Finding{memberDown, logDown}, "node n1", "certs renew",
		},
		"a valid one explains no outage": {
			[]identity.Expiry{broker(future)}, false, []*health.Finding{logDown}, "the log is down", "Check the brokers",
		},
	} {
		findings := append(c.others, expiryFindings(c.old, c.ownExpired)...)
		first := new(health.Assessment).Update(time.Now(), findings)[0]
		if !strings.Contains(first.Text, c.first) || !strings.Contains(first.Next, c.next) {
			t.Errorf("%s: the first finding is %q, with the next step %q", name, first.Text, first.Next)
		}
	}
}
