package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

var attachedRotationRecord = core.Path("rotation/app/pay", "K")

func changeRotationRecord(n *core.Node, s *gateway.Session, op dsv.Op) error {
	op.Key = attachedRotationRecord.Key
	return errOf(n.Gateway.Secrets.Write(ctx, s, attachedRotationRecord.NS, op, gateway.Meta{}))
}

// attachRotationRecord writes two versions and attaches them. It returns a token with all verbs on the record alone.
func attachRotationRecord(c *core.Cluster) dsv.Secret {
	n := c.Nodes[0]
	c.Must(errOf(n.Put(attachedRotationRecord, "old")))
	c.Must(errOf(n.Put(attachedRotationRecord, "new")))
	c.Must(changeRotationRecord(n, n.Session(), dsv.Op{Kind: dsv.OpSetMetadata, Metadata: attachment.Under("rotation")}))
	token, _ := c.Grant("outsider", auth.SecretVerbs, "rotation")
	time.Sleep(time.Second)
	return token
}

func TestAnAttachedRecordTakesTheRightToItsSecret(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		outsider := n.As(attachRotationRecord(c))
		wantReads := func(s *gateway.Session, want dsv.Code) {
			t.Helper()
			both := []gateway.ReadQuery{{Key: attachedRotationRecord.Key, Value: true}, {Key: attachedRotationRecord.Key, Version: 1, Value: true}}
			for what, err := range map[string]error{
				"get":     errOf(n.Gateway.Secrets.Get(ctx, s, attachedRotationRecord, dsv.ReadOptions{})),
				"version": errOf(n.Gateway.Secrets.Get(ctx, s, attachedRotationRecord, dsv.ReadOptions{Version: 1, Consistency: dsv.Local})),
				"time":    errOf(n.Gateway.Secrets.Get(ctx, s, attachedRotationRecord, dsv.ReadOptions{At: time.Now().Add(-time.Millisecond)})),
				"batch":   errOf(n.Gateway.Secrets.Read(ctx, s, attachedRotationRecord.NS, both, dsv.Strict)),
				"entry":   errOf(n.Gateway.Secrets.Entry(ctx, s, attachedRotationRecord, 1)),
			} {
				if dsv.CodeOf(err) != want || err != nil && !strings.Contains(err.Error(), "passwords of app/pay:K") {
					t.Errorf("%s: %v, want %q", what, err, want)
				}
			}
		}
		wantReads(n.Session(), "")
		wantReads(outsider, dsv.CodeDenied)

		removal, _ := dsv.LabelsOf(map[string]string{attachment.Label: ""})
		for _, op := range []dsv.Op{
			{Kind: dsv.OpSetMetadata, Metadata: &dsv.MetadataChange{Labels: removal}},
			{Kind: dsv.OpSetMetadata, Metadata: attachment.Under("rotation/app")},
			{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte("v")), Force: true, Metadata: &dsv.MetadataChange{ReplaceLabels: true}},
		} {
			if err := changeRotationRecord(n, outsider, op); dsv.CodeOf(err) != dsv.CodeLocked {
				t.Errorf("%+v: %v", op.Metadata, err)
			}
		}
		for _, value := range []string{"new", "bad"} { // The answer "unchanged" would confirm a guess.
			if err := changeRotationRecord(n, outsider, dsv.Op{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte(value))}); dsv.CodeOf(err) != dsv.CodeDenied {
				t.Errorf("a put of %q: %v", value, err)
			}
		}
		c.Must(changeRotationRecord(n, outsider, dsv.Op{Kind: dsv.OpDelete}))
		c.Must(changeRotationRecord(n, outsider, dsv.Op{Kind: dsv.OpUndelete}))
		time.Sleep(time.Second)
		wantReads(outsider, dsv.CodeDenied)

		c.Protect("app/pay")
		time.Sleep(time.Second)
		wantReads(n.Session(), dsv.CodeProtected)

		c.Must(changeRotationRecord(n, n.Session(), dsv.Op{Kind: dsv.OpPurge}))
		c.Must(errOf(n.Put(attachedRotationRecord, "another secret")))
		time.Sleep(time.Second)
		wantReads(n.Session(), "")
	})
}

// The node that asks checks nothing here, and one holder knows the attachment only from its disk.
func TestHoldersCheckAnAttachmentThemselves(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		outsider := attachRotationRecord(c)
		c.Nodes[1].Stop()
		c.Nodes[1].Start()
		c.Nodes[1].Ready()
		time.Sleep(5 * time.Second)
		v, _ := c.Newest(0, attachedRotationRecord)
		wantShards := func(token dsv.Secret, want int) {
			t.Helper()
			for _, q := range []replica.FetchRequest{
				{Path: attachedRotationRecord, Set: v.ShareSet, Version: v.Number},
				{Path: attachedRotationRecord, Set: v.ShareSet, Version: 99, ShardOnly: true},
				{Path: dsv.Path{NS: attachedRotationRecord.NS}, ShardOnly: true, Batch: []state.ShardRef{{Path: attachedRotationRecord, Set: v.ShareSet, Version: v.Number}}},
			} {
				g := c.Nodes[0].Peers.Gather(ctx, c.Members()[1:], q, peer.Proof{Signer: c.Signer(token), Verbs: auth.Read})
				g.More(4)
				got := 0
				for r, ok := g.Next(ctx, time.Second); ok; r, ok = g.Next(ctx, time.Second) {
					got += min(len(r.Response.Shard)+len(r.Response.Batch), 1)
				}
				g.Close()
				if got != want {
					t.Errorf("%d holders give their shard for %+v, want %d", got, q, want)
				}
			}
		}
		if _, isAttached, err := c.Nodes[1].Rep.Database.AttachedTo(nil, guarded); isAttached || err != nil {
			t.Errorf("an ordinary secret, which must need no store: %t, %v", isAttached, err)
		}
		wantShards(c.Token, 4)
		wantShards(outsider, 0)
		c.Protect("app/pay")
		time.Sleep(time.Second)
		wantShards(c.Token, 0)
	})
}
