package node

import (
	"slices"
	"sync"
)

// An alarmCause identifies an alarm, whose text may change while it lasts.
type alarmCause string

const (
	alarmTopics       alarmCause = "log"      // at the start, the topics are missing or have wrong settings
	alarmLogUnreached alarmCause = "no log"   // Kafka has not answered since the start
	alarmLogGone      alarmCause = "log gone" // topics were deleted, recreated or closed while the node read them
	alarmNewLog       alarmCause = "new log"  // the node cannot, or must not, restart for another log
	alarmDigests      alarmCause = "digests"  // another member has a different state
	alarmOtherDisk    alarmCause = "disk"     // see errOtherDisk
	alarmRetiredStore alarmCause = "retired"  // the store of the previous root key could not be deleted
)

// alarms are the problems that a node has now, by their causes.
type alarms struct{ of sync.Map }

// set says what is wrong with a cause, "" if nothing is. It reports whether that is a new alarm.
func (a *alarms) set(cause alarmCause, alarm string) (raised bool) {
	if alarm == "" {
		a.of.Delete(cause)
		return false
	}
	before, _ := a.of.Swap(cause, alarm)
	return before != alarm
}

func (a *alarms) has(cause alarmCause) bool {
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
