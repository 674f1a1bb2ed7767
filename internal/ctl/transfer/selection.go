package transfer

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
)

// Selection has the names or patterns of --only and --except. The zero value selects all.
type Selection struct{ Only, Except []string }

// Filter returns the selected ones among names of [Secrets] below ns. It refuses a pattern that matches nothing.
func (s Selection) Filter(ns string, names []string) ([]string, error) {
	only := patterns{list: s.Only, target: ns, fromCluster: true, flag: "--only"}
	except := patterns{list: s.Except, target: ns, fromCluster: true}
	names = slices.DeleteFunc(names, func(name string) bool {
		isWanted := only.match(name) || len(s.Only) == 0
		return except.match(name) || !isWanted
	})
	return names, unmatchedError(append(only.unmatched(), except.unmatched()...))
}

// unmatchedError returns the error for patterns that match nothing, or nil if there are none.
func unmatchedError(faults []dsv.Fault) error {
	if len(faults) == 0 {
		return nil
	}
	return &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Faults: faults, Detail: "nothing was written"}
}

// Missing splits names of [Secrets] into those that the target lacks, and result rows for those that it has.
// A secret that is deleted or expired at the target counts as present, since somebody removed it on purpose.
// Missing reads no value.
func (t Target) Missing(ctx context.Context, names []string) (missing []string, kept []dsv.Reference, _ error) {
	rows := make([]dsv.Reference, len(names))
	err := forEach(ctx, t.Note, "checked", len(names), func(ctx context.Context, i int) error {
		p, err := ResolveName(t.Namespace, names[i])
		if err != nil {
			return err
		}
		live, err := t.Client.Head(ctx, p, nil)
		rows[i] = dsv.Reference{Reference: p.String(), State: "kept", Version: live.Version}
		if dsv.KindOf(err) != dsv.KindNotFound {
			return err
		}
		switch _, err := t.Client.Head(ctx, p, &dsv.ReadOptions{Version: 1}); dsv.CodeOf(err) {
		case dsv.CodeNotFound:
			rows[i].State = dsv.RefNew
		case "", dsv.CodeDeleted, dsv.CodeDestroyed:
		default:
			return err
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	for i, row := range rows {
		if row.State == dsv.RefNew {
			missing = append(missing, names[i])
			continue
		}
		kept = append(kept, row)
		if row.Version == 0 {
			t.Note("note: %s was deleted or has expired, and is not copied: to create it again, copy that key with --update", row.Reference)
		}
	}
	return missing, kept, nil
}
