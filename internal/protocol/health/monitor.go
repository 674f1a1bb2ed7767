package health

import (
	"slices"

	"github.com/dsvault/dsv"
)

// Selector chooses findings. A *Kind selects the findings of that kind, and an Effect those that have any of its effects.
type Selector interface {
	selects(*Kind) bool
	concerns(*detector) bool // reports whether the detector can return a finding that is selected
}

func (k *Kind) selects(other *Kind) bool  { return k == other }
func (k *Kind) concerns(d *detector) bool { return slices.Contains(d.kinds, k) }

func (e Effect) selects(k *Kind) bool      { return k.effects&e != 0 }
func (e Effect) concerns(d *detector) bool { return d.effects&e != 0 }

// Monitor knows the detectors of one node. It keeps no findings: each query runs the detectors that can answer it, in
// the order of their registration, and the first finding wins. A query allocates nothing while those detectors find
// nothing.
//
// The zero value has no detectors. Register all detectors before the Monitor is shared; its other methods are safe for
// concurrent use.
type Monitor struct {
	detectors []detector
}

// detector has exactly one of its two functions.
type detector struct {
	kinds       []*Kind
	effects     Effect // of all kinds together
	ofNode      func() *Finding
	ofPartition func(dsv.Partition) *Finding
}

// Register adds a detector, which returns nil or a finding of one of the given kinds. If those kinds close a
// gate, detect runs for each request: it must not block then, nor allocate when it returns nil.
func (m *Monitor) Register(detect func() *Finding, kinds ...*Kind) {
	m.add(detector{kinds: kinds, ofNode: detect})
}

// RegisterPartition adds a detector of findings that concern one partition. Only CanRead and CanWrite run it.
func (m *Monitor) RegisterPartition(detect func(dsv.Partition) *Finding, kinds ...*Kind) {
	m.add(detector{kinds: kinds, ofPartition: detect})
}

func (m *Monitor) add(d detector) {
	for _, k := range d.kinds {
		d.effects |= k.effects
	}
	m.detectors = append(m.detectors, d)
}

// CanAuthenticate returns nil if the node may verify tokens, and otherwise the error for the client.
func (m *Monitor) CanAuthenticate() error { return m.Refusal(ClosesAuthenticate) }

// CanRead returns nil if the node may answer from its copy of a partition, and otherwise the error for the client.
func (m *Monitor) CanRead(p dsv.Partition) error { return m.gate(ClosesRead, p) }

// CanWrite returns nil if the node may begin a write to a partition, and otherwise the error for the client.
func (m *Monitor) CanWrite(p dsv.Partition) error { return m.gate(ClosesWrite, p) }

func (m *Monitor) gate(closes Effect, p dsv.Partition) error {
	for i := range m.detectors {
		d := &m.detectors[i]
		if !closes.concerns(d) {
			continue
		}
		var f *Finding
		if d.ofPartition != nil {
			f = d.ofPartition(p)
		} else {
			f = d.ofNode()
		}
		if f != nil && closes.selects(f.Kind) {
			return f.Cause
		}
	}
	return nil
}

// Find returns the first finding about the whole node that any of the selectors chooses, or nil.
func (m *Monitor) Find(selectors ...Selector) *Finding {
	for i := range m.detectors {
		if f := m.detectors[i].find(selectors); f != nil {
			return f
		}
	}
	return nil
}

// All returns all findings about the whole node that any of the selectors chooses.
func (m *Monitor) All(selectors ...Selector) []*Finding {
	var all []*Finding
	for i := range m.detectors {
		if f := m.detectors[i].find(selectors); f != nil {
			all = append(all, f)
		}
	}
	return all
}

// find runs a detector about the whole node if it concerns any of the selectors, and returns its finding if that is
// selected.
func (d *detector) find(selectors []Selector) *Finding {
	if d.ofNode == nil || !slices.ContainsFunc(selectors, func(s Selector) bool { return s.concerns(d) }) {
		return nil
	}
	f := d.ofNode()
	if f == nil || !slices.ContainsFunc(selectors, func(s Selector) bool { return s.selects(f.Kind) }) {
		return nil
	}
	return f
}

// Has reports whether Find has a finding.
func (m *Monitor) Has(selectors ...Selector) bool { return m.Find(selectors...) != nil }

// Check is Find with a result of type error. The message is for an operator: it names the runbook.
func (m *Monitor) Check(selectors ...Selector) error {
	f := m.Find(selectors...)
	if f == nil {
		return nil
	}
	return f
}

// Refusal returns the cause of what Find returns, or nil. It is the error for a client.
func (m *Monitor) Refusal(selectors ...Selector) error {
	f := m.Find(selectors...)
	if f == nil {
		return nil
	}
	return f.Cause
}
