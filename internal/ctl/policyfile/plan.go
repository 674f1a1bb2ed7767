package policyfile

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
)

// These are the actions of a Change.
const (
	Create = "create"
	Update = "update"
	Delete = "delete"
)

// Change is one step from what a cluster has to what is wanted.
type Change struct {
	Action string `json:"action"`
	Ref
	Removed []Field       `json:"removed,omitempty"`
	Added   []Field       `json:"added,omitempty"`
	Setting *auth.Setting `json:"-"` // not signed yet
	// Admits names the CI jobs that a binding will admit although its author may not expect them.
	Admits string `json:"-"`
}

// MayTakeAway reports whether somebody may lose a right by the change.
func (c Change) MayTakeAway() bool {
	addsOnlyRules := c.Type == auth.RoleType && len(c.Removed) == 0
	return c.Action != Create && !addsOnlyRules
}

// OnlyTakesAway reports whether nobody can gain a right by the change, whatever else the cluster has.
func (c Change) OnlyTakesAway() bool {
	return c.Action == Delete || c.Action == Update && c.Type == auth.RoleType && len(c.Added) == 0
}

// Put returns the change that replaces last by item, or creates item if last is zero.
// Of last, only the id and the revision get into the setting: an admin must not sign content that a node has supplied.
func Put(item, last Item) (Change, error) {
	if item.checkReplace != nil {
		if err := item.checkReplace(last); err != nil {
			return Change{}, err
		}
	}
	setting, err := item.Setting(last)
	change := Change{
		Action:  Update,
		Ref:     item.Ref,
		Removed: without(last.Fields, item.Fields),
		Added:   without(item.Fields, last.Fields),
		Setting: setting,
		Admits:  AdmittedJobs(item),
	}
	if last.ID == "" {
		change.Action = Create
	}
	return change, err
}

// Remove returns the change that deletes an item of a cluster.
func Remove(last Item) Change {
	return Change{Action: Delete, Ref: last.Ref, Removed: last.Fields, Setting: auth.Deletion(last.Type, last.ID)}
}

// Plan returns the changes that make a cluster with the items current match a file. Bindings are deleted first, so that
// they never get the wider rights of a changed role. Roles and issuers are deleted last, when nothing needs them. No
// intermediate state grants anything that neither the cluster nor the file grants.
func Plan(f *File, current []Item) ([]Change, error) {
	wanted := byRef(f.Items)
	var first, changes, last []Change
	for _, item := range current {
		switch _, keep := wanted[item.Ref]; {
		case keep, item.IsTemporary(), !f.governs(item.Ref):
		case !f.sections[item.Type]:
			return nil, fmt.Errorf("the cluster has %[1]ss, and the file has no such section. "+
				"To delete them all, write %[1]ss: {}%s", item.Type, f.hint())
		case item.Type == auth.BindingType:
			first = append(first, Remove(item))
		default:
			last = append(last, Remove(item))
		}
	}
	existing := byRef(current)
	if err := f.checkExternalNeeds(existing); err != nil {
		return nil, err
	}
	after := Merge(f.KeptItems(current), f.Items)
	if err := checkModes(after); err != nil {
		return nil, err
	}
	issuers := IssuersIn(after)
	risky := map[Ref]bool{} // the items whose update may let a login do more
	for _, item := range f.Items {
		item = issuers.Complete(item)
		old, exists := existing[item.Ref]
		if old.IsTemporary() {
			return nil, fmt.Errorf("the %v is temporary, and no file can replace it: choose another name", item.Ref)
		}
		change, err := Put(item, old)
		if err != nil {
			return nil, err
		}
		differs := !exists || old.Orphan || len(old.DeletedRoles) > 0 || !old.hasValue(change.Setting.Value)
		onlyLosesRules := item.Type == auth.RoleType && len(change.Added) == 0
		risky[item.Ref] = differs && !onlyLosesRules
		if old.needsRecreate(risky) {
			first = append(first, Remove(old))
			differs = true
			if change, err = Put(item, Item{}); err != nil {
				return nil, err
			}
		}
		if differs {
			changes = append(changes, change)
		}
	}
	return slices.Concat(first, changes, last), nil
}

// needsRecreate reports whether more than one of a binding, its roles and its issuer are updated.
// In either order of the updates, the old callers might get the new rights, or the new callers the old ones.
// So the binding is deleted first, and created again afterwards.
func (i Item) needsRecreate(risky map[Ref]bool) bool {
	updated := map[string]bool{} // by type, since several roles only add to each other's rights
	for _, r := range append([]Ref{i.Ref}, i.Needs...) {
		if risky[r] {
			updated[r.Type] = true
		}
	}
	return !i.Orphan && len(updated) > 1
}

// hasValue reports whether the item's content is that of a setting.
func (i Item) hasValue(value []byte) bool {
	own, err := i.Setting(i)
	return err == nil && bytes.Equal(own.Value, value)
}

func without(fields, others []Field) []Field {
	return slices.DeleteFunc(slices.Clone(fields), func(f Field) bool { return slices.Contains(others, f) })
}
