package meta

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// The layers of an environment lie in the row of its limits, and a SET_LIMITS changes them. No other record's effect
// depends on them.

// maxInheritsChanges is how many lists a row keeps, for reads at earlier times.
const maxInheritsChanges = 32

// InheritsOf returns the list that an operation sets, or nil.
func InheritsOf(op *metapb.Op) *metapb.Inherits { return op.GetOptions().GetMetadata().GetInherits() }

// LayersOf returns the namespaces of a list. One that is malformed is the zero Namespace.
func LayersOf(list *metapb.Inherits) []dsv.Namespace {
	layers := make([]dsv.Namespace, len(list.GetLayers()))
	for i, name := range list.GetLayers() {
		layers[i], _ = dsv.ParseNamespace(name)
	}
	return layers
}

// validInherits reports whether ns may have the list that an operation sets.
func validInherits(ns dsv.Namespace, op *metapb.Op) bool {
	list := InheritsOf(op)
	isContradictory := list.GetRemoved() && len(list.GetLayers()) > 0
	return op.GetKind() == metapb.OpKind_SET_LIMITS && !isContradictory && dsv.CheckInherits(ns, LayersOf(list)) == nil
}

// inheritanceAfter returns old with the list that a SET_LIMITS sets, if that is another.
func (m *machine) inheritanceAfter(old *metapb.Inheritance, t *transaction) *metapb.Inheritance {
	to := InheritsOf(t.Msg.GetOps()[0])
	last := &metapb.InheritsChange{To: &metapb.Inherits{Removed: true}}
	if n := len(old.GetChanges()); n > 0 {
		last = old.GetChanges()[n-1]
	}
	if to == nil || proto.Equal(to, last.GetTo()) {
		return old
	}
	made := &metapb.Stamp{By: t.Msg.GetCaller(), AtUs: max(m.head.GetTUs(), last.GetMade().GetAtUs()+1)}
	changes := append(slices.Clone(old.GetChanges()), &metapb.InheritsChange{To: to, Made: made})
	excess := max(len(changes)-maxInheritsChanges, 0)
	return &metapb.Inheritance{Changes: changes[excess:], Trimmed: old.GetTrimmed() || excess > 0}
}

// InheritanceOf returns the present list of a namespace from the row of its limits, without its changes.
func InheritanceOf(ns dsv.Namespace, row *metapb.Limits) dsv.Inheritance {
	out := dsv.Inheritance{Namespace: ns, Inherits: []dsv.Namespace{}}
	if changes := row.GetInheritance().GetChanges(); len(changes) > 0 {
		list := changes[len(changes)-1].GetTo()
		out.Recorded = !list.GetRemoved()
		out.Inherits = LayersOf(list)
	}
	return out
}

// EachEnvironment calls visit with every namespace of a partition that has recorded a list.
func EachEnvironment(tx store.Txn, p dsv.Partition, visit func(dsv.Inheritance) error) error {
	return EachLimitsRow(tx, p, func(ns dsv.Namespace, row *metapb.Limits) error {
		if record := InheritanceOf(ns, row); record.Recorded {
			return visit(record)
		}
		return nil
	})
}

// EachLimitsRow calls visit with every namespace of a partition that has limits, or has ever recorded a list.
func EachLimitsRow(tx store.Txn, p dsv.Partition, visit func(dsv.Namespace, *metapb.Limits) error) error {
	return store.Scan(tx, rowKey(p, kindLimits, 0), func(it store.Row) error {
		row, err := unmarshal[metapb.Limits](it)
		if err != nil {
			return err
		}
		ns, err := namespaceOfLimits(it.Key)
		if err != nil {
			return corrupt(it.Key, err)
		}
		return visit(ns, row)
	})
}

func namespaceOfLimits(key []byte) (dsv.Namespace, error) {
	return dsv.ParseNamespace(string(bytes.TrimSuffix(key[prefixLen:], []byte{0})))
}

// planInheritance moves the changes of a namespace's list that lie in the future to just before now, in their order.
func (r *Redating) planInheritance(it store.Row) error {
	row, err := unmarshal[metapb.Limits](it)
	if err != nil {
		return err
	}
	latest := r.now
	for _, change := range slices.Backward(row.GetInheritance().GetChanges()) {
		if change.GetMade().GetAtUs() <= latest {
			break
		}
		change.Made.AtUs = latest
		latest--
	}
	if latest == r.now {
		return nil
	}
	value, err := deterministic.Marshal(row)
	r.edits = append(r.edits, rowEdit{bytes.Clone(it.Key), bytes.Clone(it.Value), value})
	return err
}
