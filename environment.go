package dsv

import (
	"fmt"
	"slices"
	"time"
)

// MaxInherits is how many namespaces an environment can record that it inherits from.
const MaxInherits = 8

// CheckInherits returns a KindInvalid error unless ns can record that it inherits from these namespaces.
func CheckInherits(ns Namespace, inherits []Namespace) error {
	if len(inherits) > MaxInherits {
		return Invalid("inherits", fmt.Sprintf("has more than %d namespaces", MaxInherits))
	}
	for i, layer := range inherits {
		switch {
		case layer.IsZero():
			return Invalid("inherits", "has an empty name")
		case layer == ns:
			return Invalid("inherits", "names "+ns.String()+" itself, which is always the last layer: leave it out")
		case slices.Contains(inherits[:i], layer):
			return Invalid("inherits", "names "+layer.String()+" twice")
		}
	}
	return nil
}

// Inheritance is what a namespace has recorded about its layers.
type Inheritance struct {
	Namespace Namespace   `json:"namespace"`
	Recorded  bool        `json:"recorded"` // it is an environment, even if Inherits is empty
	Inherits  []Namespace `json:"inherits"` // the lowest layer first, and without the namespace itself

	// Changes has the newest changes of the list, the oldest first. It is left out of [Environments].
	Changes []InheritsChange `json:"changes,omitempty"`
	// Trimmed says that there were changes before those.
	Trimmed bool `json:"trimmed,omitempty"`
}

// InheritsChange is one change of the list that a namespace inherits from.
type InheritsChange struct {
	At       Time        `json:"at"`
	Recorded bool        `json:"recorded"` // false: the record was removed
	Inherits []Namespace `json:"inherits"`
}

// InheritsRequest sets or removes the list that a namespace inherits from.
type InheritsRequest struct {
	Inherits []Namespace // the lowest layer first; none makes an environment of one layer
	Remove   bool        // the namespace ceases to be an environment
	DryRun   bool        // nothing changes
}

// InheritsResult is the result of an [InheritsRequest].
type InheritsResult struct {
	Namespace Namespace   `json:"namespace"`
	Recorded  bool        `json:"recorded"`
	Inherits  []Namespace `json:"inherits"`
	Keys      []KeyEffect `json:"keys"` // of a dry run: the keys whose values change
	// Unused has, in a dry run, the layers that are no environment and have never had a secret. They may be misspelt, so
	// the environment cannot be read with them.
	Unused []Namespace `json:"unused,omitempty"`
}

// Environments lists recorded environments, by name.
type Environments struct {
	Environments []Inheritance `json:"environments"`
	Hidden       int           `json:"hidden,omitempty"` // with EnvironmentsOptions.Layer: how many more the caller may not list
}

// EnvironmentsOptions select recorded environments.
type EnvironmentsOptions struct {
	Below string    // only this namespace and those below it; "" = all
	Layer Namespace // only those that have this layer, be it their own; zero = all
}

// EnvironmentOptions say how to read through the layers of a namespace.
type EnvironmentOptions struct {
	// Inherits has the lower layers of a namespace that has recorded none, the lowest first. If it is not empty and
	// the namespace has recorded another list, the read fails with [CodeOtherLayers].
	Inherits []Namespace

	// Keys limits the read to these keys, which needs rights on only them. Without any, it is about all keys, and needs
	// rights on all keys of every layer.
	Keys []Key

	At time.Time // the layers and versions of that time; zero = now
	// Pinned leaves out the secrets that were moved or imported to their names after At. Such a secret brings its
	// history along, so it would otherwise give a value that the name did not have then.
	Pinned bool

	Consistency Consistency
}

// Environment is the secrets of a namespace and of the layers that it inherits from. Of those with one key, that of the
// last layer counts.
type Environment struct {
	Namespace Namespace   `json:"namespace"`
	Recorded  bool        `json:"recorded"` // Layers comes from the cluster, and not from the request
	Layers    []Namespace `json:"layers"`   // the lowest first; the last is Namespace
	Secrets   []Found     `json:"secrets"`  // by key; the Namespace of each is its layer

	// Faults has the keys that must not be read, each named as NAMESPACE:KEY of the secret that is in the way, with the
	// cure. A read of values fails if there is any.
	Faults []Fault `json:"faults,omitempty"`
	// Missing has those of EnvironmentOptions.Keys that no layer has.
	Missing []MissingKey `json:"missing,omitempty"`

	// Unchecked has the layers in which the client lacks the rights to apply EnvironmentOptions.Pinned, or to see that
	// an unrecorded last layer has ever had a secret. It is empty in the answer of a node.
	Unchecked []Namespace `json:"unchecked,omitempty"`
}

// Find returns the secret of a key.
func (e Environment) Find(key Key) (Found, bool) {
	i := slices.IndexFunc(e.Secrets, func(f Found) bool { return f.Key == key.String() })
	if i < 0 {
		return Found{}, false
	}
	return e.Secrets[i], true
}

// Wipe overwrites the values.
func (e Environment) Wipe() {
	for _, found := range e.Secrets {
		found.Value.Wipe()
	}
}

// MissingKey is a key that no layer has.
type MissingKey struct {
	Key Key `json:"key"`

	// These are about the last layer that has lost the key otherwise than by a delete, if one has.
	Layer   Namespace `json:"layer,omitzero"`
	Gone    Gone      `json:"gone,omitempty"`
	MovedTo string    `json:"moved_to,omitempty"`
}

// EnvironmentChanges is one result of the watch of an environment.
type EnvironmentChanges struct {
	Changes []Name      `json:"changes"` // each with its layer as Namespace, even if a later layer overrides it
	Layers  []Namespace `json:"layers"`  // as in Environment
	// Reset says that the list of layers has changed, so that any value may have.
	Reset  bool   `json:"reset,omitempty"`
	Cursor string `json:"cursor"` // where the next call continues, at any node
}

// PlannedChange is a change of some secrets of one namespace, whose [Effect] is asked for.
type PlannedChange struct {
	// Op is OpPut for whatever gives the keys a value, OpDelete, OpDestroy of the live version, or OpPurge.
	Op   OpKind
	Keys []Key
	// MovedTo makes an OpPurge the move of the keys to this namespace.
	MovedTo Namespace

	// Unrecorded has the layers of further environments, each with the lowest first. Those that lack the namespace, or
	// whose last layer has recorded a list, are ignored.
	Unrecorded [][]Namespace
}

// Effect says what a change will do to the environments that have its namespace as a layer.
type Effect struct {
	Environments []EnvironmentEffect `json:"environments"`     // by name
	Hidden       int                 `json:"hidden,omitempty"` // how many more there are, which the caller may not list
}

// EnvironmentEffect says what a change will do to one environment.
type EnvironmentEffect struct {
	Namespace Namespace   `json:"namespace"`
	Layers    []Namespace `json:"layers"` // as in Environment
	Keys      []KeyEffect `json:"keys"`   // one for each key of the change
}

// KeyEffect says from which layer an environment gets a key before a change, and after it.
type KeyEffect struct {
	Key    Key       `json:"key"`
	Before Namespace `json:"before,omitzero"` // zero = it has no value
	After  Namespace `json:"after,omitzero"`

	Fault   string `json:"fault,omitempty"`   // why a read of the environment fails afterwards, with the cure
	Unknown bool   `json:"unknown,omitempty"` // the caller may not look into a layer, so Before and After may be wrong
}
