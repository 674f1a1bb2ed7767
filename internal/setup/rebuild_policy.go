package setup

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// rowText is a row that can be compared.
type rowText struct{ key, value string }

// policyWitnesses counts the backups that have each role and issuer exactly alike.
type policyWitnesses map[rowText]int

// countPolicyWitnesses reads the settings of all nodes. One whose settings cannot be read is no witness.
func (b *rebuild) countPolicyWitnesses(ctx context.Context, nodes []*reported) policyWitnesses {
	witnesses := policyWitnesses{}
	for _, n := range nodes {
		has := map[rowText]bool{}
		err := readSnapshot(ctx, []*reported{n}, commitlog.Control, func(chunk *metapb.State) error {
			for _, row := range chunk.GetRows() {
				if _, ok := control.ReadPolicyRow(row); ok {
					has[rowText{string(row.GetKey()), string(row.GetValue())}] = true
				}
			}
			return nil
		})
		if err != nil {
			b.say("%s  has not told its roles and issuers: %v", n.ID, err)
			continue
		}
		for row := range has {
			witnesses[row]++
		}
	}
	return witnesses
}

// policyDeletions returns the settings that delete what must not survive the restore of taken's settings.
// Every binding goes, since it needs no secret to be used, and may have been deleted after the backup. A role or an
// issuer goes unless k backups have it, since a single backup could have rules or keys of its own under a known name.
func (b *rebuild) policyDeletions(ctx context.Context, nodes []*reported, taken *reported) ([]*auth.Setting, error) {
	var rows []*metapb.Row
	err := taken.snapshot(ctx, commitlog.Control, func(chunk *metapb.State) error {
		for _, row := range chunk.GetRows() {
			if item, ok := control.ReadPolicyRow(row); ok && !item.Deleted {
				rows = append(rows, row)
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("the settings that %s sends: %w", taken.ID, err)
	}
	if len(rows) == 0 {
		return nil, nil
	}
	witnesses := b.countPolicyWitnesses(ctx, nodes)
	var deletions []*auth.Setting
	for _, row := range rows {
		item, _ := control.ReadPolicyRow(row)
		if item.Type != auth.BindingType {
			same := witnesses[rowText{string(row.GetKey()), string(row.GetValue())}]
			if same >= b.quorum().K {
				continue
			}
			b.say("The %s %.70q is deleted: only %d backups have it as %s has it", item.Type, item.Item.GetName(), same, taken.ID)
		}
		deletions = append(deletions, auth.Deletion(item.Type, item.ID))
	}
	b.say("All bindings are deleted, so nobody can log in. Make them anew with dsvctl access apply")
	return deletions, nil
}
