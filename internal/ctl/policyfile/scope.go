package policyfile

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
)

// Owner returns the prefix in the name of a role or a binding. It is zero for an item of the whole cluster.
func (r Ref) Owner() auth.Prefix { return auth.OwnerOf(r.name()) }

// Within reports whether the admin of a prefix may change the item.
func (r Ref) Within(prefix auth.Prefix) bool {
	return prefix == auth.Everything || prefix.Owns(r.name())
}

func (r Ref) name() string {
	if r.Type != auth.BindingType {
		return r.Path
	}
	_, name, _ := auth.CutBindingPath(r.Path)
	return name
}

// setOwners refuses the items outside the file's prefix, and records which prefixes have items in the file.
func (f *File) setOwners() error {
	own := f.prefix
	if own == auth.Everything {
		own = auth.Prefix{}
	}
	f.owners = map[auth.Prefix]bool{own: true}
	var faults []error
	for _, item := range f.Items {
		if !item.Within(f.prefix) {
			faults = append(faults, fmt.Errorf("%v: a file for the prefix %v has only roles and bindings that are named %[2]v:NAME", item.Ref, f.prefix))
		}
		f.owners[item.Owner()] = true
	}
	return errors.Join(faults...)
}

// governs reports whether the file decides if an item exists. It does so for the items of its own prefix, and of each
// prefix for which it has an item. So the cluster's file deletes nothing that a team's own admin has created.
func (f *File) governs(r Ref) bool { return f.owners[r.Owner()] }

// KeptItems returns the cluster's items that the file does not delete.
func (f *File) KeptItems(current []Item) []Item {
	wanted := byRef(f.Items)
	return slices.DeleteFunc(slices.Clone(current), func(i Item) bool {
		return wanted[i.Ref].Ref != i.Ref && !i.IsTemporary() && f.governs(i.Ref)
	})
}

// UngovernedPrefixes returns the sorted prefixes below the file's own that have items, and that the file does not govern.
func (f *File) UngovernedPrefixes(current []Item) []string {
	var prefixes []string
	for _, item := range current {
		if item.Within(f.prefix) && !item.IsTemporary() && !f.governs(item.Ref) {
			prefixes = append(prefixes, item.Owner().String())
		}
	}
	slices.Sort(prefixes)
	return slices.Compact(prefixes)
}

// checkExternalNeeds refuses a binding whose issuer or role belongs to another file, and is missing in the cluster.
func (f *File) checkExternalNeeds(existing map[Ref]Item) error {
	var faults []error
	for _, item := range f.Items {
		for _, needed := range item.Needs {
			if _, exists := existing[needed]; !exists && !f.governs(needed) {
				faults = append(faults, fmt.Errorf("%v: the cluster has no %v", item.Ref, needed))
			}
		}
	}
	return errors.Join(faults...)
}

// hint returns advice to append to an error if the file may be a team's file that was applied as the cluster's.
func (f *File) hint() string {
	ofCluster := func(i Item) bool { return i.Owner() == auth.Prefix{} }
	if f.prefix != auth.Everything || len(f.Items) == 0 || slices.ContainsFunc(f.Items, ofCluster) {
		return ""
	}
	return ". If this is a team's file, give --prefix"
}
