package policyfile

import (
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// InCluster returns a wanted item for the cluster with an audience. A binding that names no audience gets that one, and
// one that names the audience of another cluster is refused.
func (i Item) InCluster(audience string) (Item, error) {
	b, isBinding := i.Value.(dsv.Binding)
	switch {
	case !isBinding:
		return i, nil
	case i.defaultAudience:
		return i.withAudience(audience), nil
	}
	return i, auth.CheckAudiences(i.Path, b.Audiences, audience)
}

// SetCluster applies [Item.InCluster] to all items of the file.
func (f *File) SetCluster(audience string) error {
	faults := make([]error, len(f.Items))
	for i, item := range f.Items {
		f.Items[i], faults[i] = item.InCluster(audience)
	}
	return errors.Join(faults...)
}

// withAudience returns a binding that names no audience, with another default.
func (i Item) withAudience(audience string) Item {
	b := i.Value.(dsv.Binding)
	b.Audiences = []string{audience}
	changed := bindingItem(b)
	changed.Warnings = i.Warnings
	changed.checkReplace = i.checkReplace
	changed.defaultAudience = true
	return changed
}

// hasClusterAudience reports whether a binding has only the audience of a cluster. Its export names none, so that the
// file fits other clusters too.
func hasClusterAudience(b dsv.Binding) bool {
	return len(b.Audiences) == 1 && auth.BelongsToACluster(b.Audiences[0])
}
