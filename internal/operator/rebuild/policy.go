package rebuild

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// rowText is a row that can be compared.
type rowText struct{ key, value string }

// policyWitnesses is what all backups say of the roles and issuers.
type policyWitnesses struct {
	same     map[rowText]int                   // how many backups have each row exactly alike
	versions map[settingID][]control.PolicyRow // the distinct rows of each item, with its tombstone
}

// withdrawn reports whether a backup has a later change that takes away something which item allows.
func (w policyWitnesses) withdrawn(item control.PolicyRow) bool {
	return slices.ContainsFunc(w.versions[settingID{item.Type, item.ID}], func(other control.PolicyRow) bool {
		onlyAdds := other.Item.GetRole() != nil && hasAllRights(other.Item.GetRole(), item.Item.GetRole())
		return revisionOf(other) > revisionOf(item) && !onlyAdds
	})
}

// hasAllRights reports whether a role has each verb of an earlier one, under the same prefix or one above it.
func hasAllRights(role, earlier *metapb.Role) bool {
	for _, rule := range earlier.GetRules() {
		for _, verb := range rule.GetVerbs() {
			allows := func(r *metapb.Role_Rule) bool {
				return dsv.LiesUnder(rule.GetPrefix(), r.GetPrefix()) && slices.Contains(r.GetVerbs(), verb)
			}
			if !slices.ContainsFunc(role.GetRules(), allows) {
				return false
			}
		}
	}
	return true
}

// countPolicyWitnesses reads the settings of all nodes. One whose settings cannot be read is no witness.
func (b *rebuild) countPolicyWitnesses(ctx context.Context, nodes []*reported) policyWitnesses {
	witnesses := policyWitnesses{same: map[rowText]int{}, versions: map[settingID][]control.PolicyRow{}}
	for _, n := range nodes {
		has := map[rowText]control.PolicyRow{}
		err := readSnapshot(ctx, []*reported{n}, commitlog.Control, func(chunk *metapb.Chunk) error {
			for _, row := range chunk.GetRows() {
				if item, ok := control.ReadPolicyRow(row); ok {
					has[rowText{string(row.GetKey()), string(row.GetValue())}] = item
				}
			}
			return nil
		})
		if err != nil {
			b.printf("%s  did not report its roles and issuers: %v", n.ID, err)
			continue
		}
		for row, item := range has {
			witnesses.same[row]++
			if witnesses.same[row] == 1 {
				id := settingID{item.Type, item.ID}
				witnesses.versions[id] = append(witnesses.versions[id], item)
			}
		}
	}
	return witnesses
}

// policyDeletions returns the settings that delete what must not survive the restore of taken's settings.
// Every binding goes, since it needs no secret to be used, and may have been deleted after the backup. A role or an
// issuer goes unless k backups have it, since a single backup could have rules or keys of its own under a known name.
// It also goes if any backup knows that it was deleted or restricted.
func (b *rebuild) policyDeletions(ctx context.Context, nodes []*reported, taken *reported) ([]*auth.Setting, error) {
	var rows []*metapb.Row
	err := taken.snapshot(ctx, commitlog.Control, func(chunk *metapb.Chunk) error {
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
			same := witnesses.same[rowText{string(row.GetKey()), string(row.GetValue())}]
			switch name := item.Item.GetName(); {
			case same < b.quorum().K:
				b.printf("The %s %.70q is deleted: only %d backups agree with %s about it", item.Type, name, same, taken.ID)
			case witnesses.withdrawn(item):
				b.printf("The %s %.70q is deleted: a newer backup has it deleted or restricted", item.Type, name)
			default:
				continue
			}
		}
		deletions = append(deletions, auth.Deletion(item.Type, item.ID))
	}
	b.printf("All bindings are deleted, so nobody can log in. Create them again with dsvctl access apply")
	return deletions, nil
}

// revokeChildTokens returns the salt of the first CONFIG after a restore, which revokes all earlier children of the
// tokens to keep. No backup knows which of them were revoked.
func (b *rebuild) revokeChildTokens(restoreID []byte, keep []string) []byte {
	if len(keep) > 0 {
		b.printf("All child tokens and AppRole logins have ended, also those of kept tokens. Their programs must log in again")
	}
	return control.RestoreSalt(restoreID)
}

// signedRevocations returns the revocations that the new log repeats after its first CONFIG, which is next.
func (b *rebuild) signedRevocations(next meta.Config, key ed25519.PrivateKey) []*auth.Setting {
	for _, s := range b.revocations {
		auth.SignAs(auth.Operator, key, auth.SigningScope(s, next.Scope()), s)
	}
	return slices.Clip(b.revocations)
}
