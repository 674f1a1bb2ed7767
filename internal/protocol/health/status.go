package health

import (
	"slices"

	"github.com/dsvault/dsv"
)

// Index returns the index of the first finding that is of one of the kinds, or -1.
func Index(findings []dsv.Finding, kinds ...*Kind) int {
	return slices.IndexFunc(findings, func(f dsv.Finding) bool { return isOf(f, kinds) })
}

// Contains reports whether a finding is of one of the kinds.
func Contains(findings []dsv.Finding, kinds ...*Kind) bool { return Index(findings, kinds...) >= 0 }

func isOf(f dsv.Finding, kinds []*Kind) bool {
	return slices.ContainsFunc(kinds, func(k *Kind) bool { return k.id == f.ID })
}

// IsSound reports whether a cluster is healthy, or lacks only the higher level that ends an upgrade from an old release.
func IsSound(st dsv.Status) bool {
	isFault := func(f dsv.Finding) bool {
		isHarmless := f.Severity == Notice.name() || f.Severity == Warning.name()
		return !isHarmless && f.ID != LevelTooOld.id
	}
	return st.State == dsv.Healthy || Contains(st.Findings, LevelTooOld) && !slices.ContainsFunc(st.Findings, isFault)
}

// Amend adds to a node's status what was found outside that node: a warning, or an alarm, which also ends the state
// healthy. It does nothing if f is nil.
func Amend(st *dsv.Status, f *Finding) {
	if f == nil {
		return
	}
	if f.Kind.severity <= Warning {
		st.Warnings = slices.Insert(st.Warnings, 0, f.Error())
	} else {
		f = f.AsAlarm()
		st.Alarms = slices.Insert(st.Alarms, 0, f.Error())
		st.Why = slices.Insert(st.Why, 0, f.Error())
	}
	if st.State == dsv.Healthy {
		st.State = f.Kind.severity.State()
	}
	st.Findings = disagreementFirst(slices.Insert(st.Findings, 0, describeGroup([]*Finding{f}, nil)))
}
