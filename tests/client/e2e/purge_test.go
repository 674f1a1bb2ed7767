package e2e_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// rotated stores a secret and its rotation record, which lies under a root.
func rotated(t *testing.T, c *client.Client, ns dsv.Namespace, root string) (secret, record dsv.Path) {
	secret = in(ns, "DB")
	record = must(attachment.RotationRecordUnder(root, secret))
	labels := must(dsv.LabelsOf(map[string]string{attachment.RotationRecordLabel: root}))
	must(c.Put(t.Context(), secret, text("password"), &client.WriteOptions{Metadata: &dsv.MetadataChange{Labels: labels}}))
	must(c.Put(t.Context(), record, text("password"), &client.WriteOptions{Metadata: attachment.Under(root)}))
	return secret, record
}

func TestAPurgeTakesTheRotationRecordAlong(t *testing.T) {
	ctx, c := t.Context(), endToEnd(t)
	exists := func(p dsv.Path) bool {
		_, err := c.Head(ctx, p, nil)
		return dsv.KindOf(err) != dsv.KindNotFound
	}
	secret, record := rotated(t, c, fresh("safe"), "safe/records")
	_, err := c.Purge(ctx, secret, &client.WriteOptions{IfVersion: new(uint64(9))})
	wantError(t, err, dsv.CodeVersionMismatch)

	must(c.SetLimits(ctx, record.NS, dsv.LimitsChange{NoDestroy: new(true)}, nil))
	_, err = c.Purge(ctx, secret, nil)
	wantError(t, err, dsv.CodeLocked, "must be purged with it")
	if !exists(secret) || !exists(record) {
		t.Error("a refused purge has removed something")
	}

	secret, record = rotated(t, c, fresh("safe"), "safe/records")
	must(c.Batch(ctx, secret.NS, []dsv.Op{{Kind: dsv.OpPurge, Key: secret.Key}}, nil))
	if exists(secret) || exists(record) {
		t.Error("a batch has left the password")
	}

	secret, record = rotated(t, c, fresh("safe"), attachment.DefaultRoot)
	must(c.Purge(ctx, secret, nil))
	if exists(secret) || exists(record) {
		t.Error("a purge has left the password")
	}

	secret, record = rotated(t, c, fresh("safe"), attachment.DefaultRoot)
	unlabel := dsv.Op{Kind: dsv.OpSetMetadata, Key: secret.Key, Metadata: &dsv.MetadataChange{ReplaceLabels: true}}
	must(c.Batch(ctx, secret.NS, []dsv.Op{unlabel}, nil))
	_, err = c.Destroy(ctx, secret, []uint64{1}, nil)
	wantError(t, err, dsv.CodeExists, "would keep the passwords")
	must(c.Purge(ctx, secret, nil))
	if exists(secret) || exists(record) {
		t.Error("the purge of a secret that had lost its labels has left the password")
	}
}

func TestADestroyLeavesNoPasswordInTheRotationRecord(t *testing.T) {
	ctx, c := t.Context(), endToEnd(t)
	secret, record := rotated(t, c, fresh("safe"), "safe/records")
	_, err := c.Destroy(ctx, secret, []uint64{1}, nil)
	wantError(t, err, dsv.CodeExists, "would keep the passwords")
	_, err = c.Batch(ctx, secret.NS, []dsv.Op{{Kind: dsv.OpDestroy, Key: secret.Key, All: true}}, nil)
	wantError(t, err, dsv.CodeExists, "would keep the passwords")
	must(c.Get(ctx, secret, nil))

	must(c.Purge(ctx, record, nil))
	must(c.Destroy(ctx, secret, []uint64{1}, nil))
}

func TestAPurgeLeavesWhatIsNotAttached(t *testing.T) {
	ctx, c := t.Context(), endToEnd(t)
	secret := in(fresh("safe"), "DB")
	other := must(attachment.RotationRecordUnder("safe/others", secret))
	labels := must(dsv.LabelsOf(map[string]string{attachment.RotationRecordLabel: "safe/others"}))
	must(c.Put(ctx, secret, text("v"), &client.WriteOptions{Metadata: &dsv.MetadataChange{Labels: labels}}))
	must(c.Put(ctx, other, text("v"), nil))
	must(c.Purge(ctx, secret, nil))
	if _, err := c.Head(ctx, other, nil); err != nil {
		t.Error(err)
	}
}

func TestHoldersRefuseToLeaveARecordThatTheClientCannotSee(t *testing.T) {
	ctx, c := t.Context(), endToEnd(t)
	secret, record := rotated(t, c, fresh("safe"), attachment.DefaultRoot)
	login := must(c.CreateChild(ctx, dsv.ChildRequest{Life: time.Hour, Verbs: []string{"destroy"}}))
	blind := pinned(t, client.Config{Token: login.Token}, e2e.Transport{})
	_, err := blind.Purge(ctx, secret, nil)
	wantError(t, err, dsv.CodeDenied, "must be purged with it")
	_, err = blind.Destroy(ctx, secret, []uint64{1}, nil)
	wantError(t, err, dsv.CodeExists, "would keep the passwords")
	must(c.Get(ctx, secret, nil))
	must(c.Head(ctx, record, nil))

	other := in(secret.NS, "OTHER")
	must(c.Put(ctx, other, text("v"), nil))
	must(blind.Purge(ctx, other, nil))
}
