package node

import (
	"slices"
	"sync"
)

// alarms are the problems that there are now, by their causes. Those are a few fixed words.
type alarms struct{ of sync.Map }

// set says what is wrong with a cause, "" if nothing is. It reports whether that is a new alarm.
func (a *alarms) set(cause, alarm string) (raised bool) {
	if alarm == "" {
		a.of.Delete(cause)
		return false
	}
	before, _ := a.of.Swap(cause, alarm)
	return before != alarm
}

func (a *alarms) has(cause string) bool {
	_, ok := a.of.Load(cause)
	return ok
}

func (a *alarms) all() (list []string) {
	for _, alarm := range a.of.Range {
		list = append(list, alarm.(string))
	}
	slices.Sort(list)
	return list
}
