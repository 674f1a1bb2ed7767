package node

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestDueDatesAreCountedOnce(t *testing.T) {
	c := core.New(t, core.Options{})
	n, now := c.Nodes[0], time.Now()
	in := func(days int) dsv.Time { return dsv.Time{Time: now.AddDate(0, 0, days)} }
	labels, err := dsv.LabelsOf(map[string]string{dsv.RenewedByLabel: "a job"})
	c.Must(err)
	renewed := &dsv.MetadataChange{Labels: labels}
	for key, op := range map[string]dsv.Op{
		"soon":    {Due: in(3)},
		"far":     {Due: in(90)},
		"both":    {Due: in(3), Expires: in(20)},
		"overdue": {Due: in(-1)},
		"renewed": {Due: in(3), Metadata: renewed},
		"stopped": {Due: in(-1), Metadata: renewed},
	} {
		p := core.Path("app", key)
		op.Kind, op.Key, op.Value = dsv.OpPut, p.Key, dsv.SecretOf([]byte("v"))
		_, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), p.NS, op, gateway.Meta{})
		c.Must(err)
	}
	got, err := replica.Read(n.Rep.Database, func(tx store.Txn) (expiryCounts, error) { return countExpiries(tx, n.Rep.Partitions.Count(), now) })
	if want := (expiryCounts{overdue: 2, expiring: [...]int{2, 4, 4}}); err != nil || got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}
