// Package layers decides which secret gives an environment each of its keys. It is the only code that does: a gateway
// runs it on one snapshot, and a client runs it on the answers of holders, or of nodes that are too old to do so.
//
// It sees no value, and reads no clock.
package layers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Records has the lists that namespaces have recorded.
type Records interface {
	Inheritance(ctx context.Context, ns dsv.Namespace) (dsv.Inheritance, error)
}

// Source is one caller's view of single namespaces, as of the time that the read is about.
type Source interface {
	Records

	// Keys returns every key that a namespace has ever had, and whether it may have a value or has expired. It fails
	// unless the caller has rights on all keys, since a part would pass for the whole.
	Keys(ctx context.Context, ns dsv.Namespace) (map[dsv.Key]bool, error)
	// IsUnused reports whether a namespace has never had a secret. It fails with KindDenied if it cannot tell.
	IsUnused(ctx context.Context, ns dsv.Namespace) (bool, error)
	// Look returns the state of each key.
	Look(ctx context.Context, ns dsv.Namespace, keys []dsv.Key) ([]State, error)
}

// State is what one layer has under one key.
type State struct {
	Found dsv.Found // without its value
	// Err says why there is no value: it is the 403, 404 or 410 that a read of the secret would get.
	Err error
	// Arrived says that the version was moved or imported to this name after the time of a pinned read. Left is then
	// what became of the secret that had the name at that time, if one had.
	Arrived bool
	Left    dsv.Gone
}

// stack is the layers of one environment.
type stack struct {
	layers   []dsv.Namespace // the lowest first
	recorded bool
}

// stackOf returns the layers of ns at a time, or now if that is zero. given counts where no list is recorded.
func stackOf(ctx context.Context, records Records, ns dsv.Namespace, given []dsv.Namespace, at time.Time) (stack, error) {
	if slices.ContainsFunc(given, dsv.Namespace.IsZero) {
		return stack{}, dsv.Invalid("inherits", "has an empty name")
	}
	record, err := records.Inheritance(ctx, ns)
	if err != nil {
		return stack{}, err
	}
	asked := stack{layers: distinct(given, ns)}
	recorded := stack{layers: distinct(record.Inherits, ns), recorded: true}
	if record.Recorded && len(given) > 0 && !slices.Equal(asked.layers, recorded.layers) {
		return stack{}, dsv.E(dsv.KindConflict, dsv.CodeOtherLayers, fmt.Sprintf(
			"the cluster has recorded the layers %s, and not %s: name only %s, or change the record with dsvctl ns inherit",
			Join(recorded.layers), Join(asked.layers), ns))
	}
	if !at.IsZero() {
		return stackAt(record, asked, at)
	}
	if record.Recorded {
		return recorded, nil
	}
	return asked, nil
}

// stackAt returns the layers that were recorded at a time, or else asked.
func stackAt(record dsv.Inheritance, asked stack, at time.Time) (stack, error) {
	for _, change := range slices.Backward(record.Changes) {
		switch {
		case change.At.After(at):
		case change.Recorded:
			return stack{layers: distinct(change.Inherits, record.Namespace), recorded: true}, nil
		default:
			return asked, nil
		}
	}
	if record.Trimmed && len(record.Changes) > 0 {
		return stack{}, dsv.E(dsv.KindGone, dsv.CodeForgotten, fmt.Sprintf(
			"the layers that %s had before %s are no longer known: give a later time", record.Namespace, record.Changes[0].At))
	}
	return asked, nil
}

// distinct returns the lower layers and then the last. Of a name that is repeated, only the last place has any effect.
func distinct(lower []dsv.Namespace, last dsv.Namespace) (layers []dsv.Namespace) {
	all := append(slices.Clone(lower), last)
	for i, layer := range all {
		if !slices.Contains(all[i+1:], layer) {
			layers = append(layers, layer)
		}
	}
	return layers
}

// Join returns the names with commas between them, as the parameter inherits and dsvctl -n take them.
func Join(layers []dsv.Namespace) string {
	return strings.Join(lists.Map(layers, dsv.Namespace.String), ",")
}

func byKey(a, b dsv.Key) int { return strings.Compare(a.String(), b.String()) }
