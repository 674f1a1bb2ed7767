package layers

import (
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
)

// step is the state of a key in one layer.
type step struct {
	path dsv.Path
	State
}

func (s step) isDenied() bool { return s.Err != nil && dsv.KindOf(s.Err) == dsv.KindDenied }

// trail is the states of one key, from the last layer down. It may leave out layers that have never had the key.
type trail []step

// verdict is what an environment makes of one key.
type verdict struct {
	giver  *step      // the layer whose value counts
	fault  *dsv.Fault // or why the key must not be read
	denial error      // or why the caller cannot tell

	// These are about a key that has none of the above.
	lost    *loss
	arrival *step
}

// loss is a secret that has left a layer otherwise than by a delete.
type loss struct {
	path    dsv.Path
	gone    dsv.Gone
	movedTo string
}

func (l loss) isMovedTo(path dsv.Path) bool {
	return l.gone == dsv.GoneMoved && l.movedTo == path.String()
}

// isOpen reports whether a lower layer could still matter.
func (t trail) isOpen() bool {
	_, end, _ := t.walk()
	return end == nil
}

// decide applies the one rule of environments: the last layer that has a key gives it, and only a delete or a move into
// a lower layer lets a lower value through. In the past, a loss always refuses, since the key had a value then.
func (t trail) decide(layers []dsv.Namespace, inPast bool) verdict {
	losses, end, arrival := t.walk()
	if end != nil && end.isDenied() {
		return verdict{denial: end.Err}
	}
	if end != nil && end.Err != nil {
		return verdict{fault: end.fault(inPast)}
	}
	losses = slices.DeleteFunc(losses, func(l loss) bool {
		if inPast { // The value of that time lies in the layer that it was moved to, and in no other.
			return end != nil && l.isMovedTo(end.path)
		}
		lower := layers[:slices.Index(layers, l.path.NS)]
		return slices.ContainsFunc(lower, func(ns dsv.Namespace) bool { return l.isMovedTo(dsv.Path{NS: ns, Key: l.path.Key}) })
	})
	switch {
	case len(losses) == 0:
		return verdict{giver: end, arrival: arrival}
	case inPast:
		return verdict{fault: losses[0].faultInPast()}
	case end != nil:
		return verdict{fault: losses[0].fault(end.path.NS)}
	}
	return verdict{lost: &losses[0]}
}

// walk returns the first step that ends the search, or nil, and the losses and the first arrival above it.
func (t trail) walk() (losses []loss, end, arrival *step) {
	for i := range t {
		s := &t[i]
		wasMovedHere := slices.ContainsFunc(losses, func(l loss) bool { return l.isMovedTo(s.path) })
		switch e := dsv.AsError(s.Err); {
		case e == nil && s.Arrived && !wasMovedHere:
			if arrival == nil {
				arrival = s
			}
			if s.Left != "" {
				losses = append(losses, loss{path: s.path, gone: s.Left})
			}
		case e == nil, e.Code != dsv.CodeNotFound:
			return losses, s, nil
		case e.Gone != "":
			losses = append(losses, loss{s.path, e.Gone, e.MovedTo})
		}
	}
	return losses, nil, arrival
}

// fault explains a secret that has its key, and yet no value.
func (s step) fault(inPast bool) *dsv.Fault {
	e := dsv.AsError(s.Err)
	f := &dsv.Fault{Name: s.path.String(), Code: e.Code}
	switch {
	case inPast && e.Code == dsv.CodeExpired:
		f.Detail = "had expired by that time: give another time, or leave that key out"
	case inPast:
		f.Detail = fmt.Sprintf("had a value at that time, but %s: give a later time, or leave that key out", e.Detail)
	case e.Code == dsv.CodeExpired:
		f.Detail = "has expired: store a new value, or delete it"
	default:
		f.Detail = fmt.Sprintf("has no value, because %s: give it a new one, or delete it", e.Detail)
	}
	return f
}

func (l loss) fault(lower dsv.Namespace) *dsv.Fault {
	return &dsv.Fault{Name: l.path.String(), Code: dsv.CodeDestroyed, Detail: fmt.Sprintf(
		"%s, and only a delete lets the value of %s through: store a new value, or store any value and delete it",
		l.gone.Phrase(l.movedTo), lower)}
}

func (l loss) faultInPast() *dsv.Fault {
	return &dsv.Fault{Name: l.path.String(), Code: dsv.CodeDestroyed, Detail: fmt.Sprintf(
		"had a value at that time, but it %s since: give a later time, or leave that key out", l.gone.Phrase(l.movedTo))}
}

func (s step) faultOfArrival() dsv.Fault {
	return dsv.Fault{Name: s.path.String(), Code: dsv.CodeNotFound,
		Detail: "was moved or imported there after that time: give a later time, or leave that key out"}
}

// layer returns the layer whose value counts, or the zero Namespace.
func (v verdict) layer() dsv.Namespace {
	if v.giver == nil {
		return dsv.Namespace{}
	}
	return v.giver.path.NS
}
