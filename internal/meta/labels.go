package meta

import (
	"cmp"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// LookupLabels returns the labels of a secret. To save a read, call it only if the secret's row says that it has any.
func LookupLabels(tx store.Txn, p dsv.Partition, path dsv.Path) (dsv.Labels, error) {
	key := labelsKey(p, path)
	row, _, err := get[metapb.LabelsRow](tx, key)
	if err != nil {
		return dsv.Labels{}, err
	}
	labels, err := parseLabels(row.GetLabels())
	if err != nil {
		return labels, corrupt(key, err)
	}
	return labels, nil
}

func parseLabels(list []*metapb.Label) (dsv.Labels, error) {
	byName := make(map[string]string, len(list))
	for _, l := range list {
		byName[l.GetName()] = l.GetValue()
	}
	return dsv.LabelsOf(byName)
}

func validLabels(list []*metapb.Label) bool {
	for i := 1; i < len(list); i++ {
		if list[i-1].GetName() >= list[i].GetName() {
			return false
		}
	}
	_, err := parseLabels(list)
	return err == nil
}

func changesLabels(c *metapb.MetadataChange) bool {
	return c.GetReplaceLabels() || len(c.GetLabels()) > 0
}

// labelsAfter returns the labels that a secret would have after a change.
func (m *machine) labelsAfter(path dsv.Path, c *metapb.MetadataChange) ([]*metapb.Label, error) {
	list := slices.Clone(c.GetLabels())
	if !c.GetReplaceLabels() {
		row, _, err := get[metapb.LabelsRow](m.tx, labelsKey(m.p, path))
		if err != nil {
			return nil, err
		}
		list = append(list, row.GetLabels()...)
	}
	// Of two labels with one name, that of the change comes first, and stays.
	slices.SortStableFunc(list, func(a, b *metapb.Label) int { return cmp.Compare(a.GetName(), b.GetName()) })
	list = slices.CompactFunc(list, func(a, b *metapb.Label) bool { return a.GetName() == b.GetName() })
	return slices.DeleteFunc(list, func(l *metapb.Label) bool { return l.GetValue() == "" }), nil
}

func (m *machine) setLabels(s *opState, list []*metapb.Label) error {
	s.secret.row.Labeled = len(list) > 0
	return m.replace(labelsKey(m.p, s.path), &metapb.LabelsRow{Labels: list})
}
