package commitlog

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/dsvault/dsv/internal/base/lists"
)

// requirement is the value that one setting of a topic must have.
type requirement struct {
	name     string
	value    string
	least    int64  // any number from this one up is accepted too; if 0, only value is
	promise  string // what the setting is for, as a clause
	waivable bool   // any value is accepted if Config.Managed names the setting
}

// wantedSettings are the settings of both topics. replicated is whether the
// cluster has more than one broker, or the topic more than one replica.
func wantedSettings(replicated bool) []requirement {
	const kept = "records stay until the nodes delete them"
	ws := []requirement{
		{name: "message.timestamp.type", value: "LogAppendTime", promise: "every record has the broker's time"},
		{name: "cleanup.policy", value: "delete", promise: kept},
		{name: "retention.ms", value: unlimited, promise: kept},
		{name: "retention.bytes", value: unlimited, promise: kept},
		{name: "max.message.bytes", value: "1048588", least: maxBatchBytes, promise: "a full batch of records is accepted"},
		{name: "compression.type", value: "uncompressed", waivable: true,
			promise: "no other writer stops a partition with an oversized compressed batch"},
		{name: "flush.messages", value: "1", waivable: true,
			promise: "acknowledged writes survive a power cut of all brokers"},
	}
	if !replicated {
		return ws
	}
	return append(ws,
		requirement{name: "min.insync.replicas", value: strconv.Itoa(minISR), least: minISR, waivable: true,
			promise: "acknowledged writes survive the loss of one broker"},
		requirement{name: "unclean.leader.election.enable", value: "false", waivable: true,
			promise: "acknowledged writes survive a change of leader"})
}

// unlimited is Kafka's value for a retention without a bound.
const unlimited = "-1"

// SettingNames returns the names of the topic settings that DSV cares about. Config.Managed may list each of them.
func SettingNames() []string {
	return lists.Map(wantedSettings(true), func(w requirement) string { return w.name })
}

// accepts reports whether the value found meets the requirement.
func (w requirement) accepts(found string) bool {
	n, err := strconv.ParseInt(found, 10, 64)
	switch {
	case w.least > 0:
		return err == nil && n >= w.least
	case w.value == unlimited && n == math.MaxInt64:
		return true
	}
	return strings.EqualFold(found, w.value)
}

// describe says in words what the value must be.
func (w requirement) describe() string {
	if w.least > 0 {
		return fmt.Sprint("at least ", w.least)
	}
	return w.value
}

func (c Config) isManaged(w requirement) bool { return slices.Contains(c.Managed, w.name) }

// Reliance is a guarantee of DSV that depends on the Kafka service, because no setting of the topics ensures it.
type Reliance struct {
	Setting string
	Found   string // "" if the brokers do not report the setting
	Promise string
}

func (r Reliance) String() string {
	found := strconv.Quote(r.Found)
	if r.Found == "" {
		found = "not reported"
	}
	return fmt.Sprintf("it rests on the Kafka service that %s: %s is %s", r.Promise, r.Setting, found)
}

// Reliances returns the guarantees that depend on the service, as of the last successful Connect or Inspect.
func (l *Log) Reliances() []Reliance {
	all, _ := l.reliances.Load().([]Reliance)
	return all
}

// checkSettings checks the reported settings of one topic against the requirements.
func (st *topicState) checkSettings(cfg Config, topic string, have []kadm.Config, replicated bool) {
	for _, w := range wantedSettings(replicated) {
		i := slices.IndexFunc(have, func(c kadm.Config) bool { return c.Key == w.name })
		if i < 0 || have[i].Value == nil {
			if !st.embedded { // The embedded broker has no use for the settings that it does not report.
				st.rely(w, "")
			}
			continue
		}
		switch found := *have[i].Value; {
		case w.accepts(found):
		case w.waivable && cfg.isManaged(w):
			st.rely(w, found)
		default:
			st.wrong = append(st.wrong, Setting{topic, w.name, found, w.describe()})
			st.unmet[topic] = append(st.unmet[topic], unmet{w, found})
		}
	}
}

func (st *topicState) rely(w requirement, found string) {
	r := Reliance{Setting: w.name, Found: found, Promise: w.promise}
	if !slices.Contains(st.reliances, r) {
		st.reliances = append(st.reliances, r)
	}
}

// unmet is a setting with the wrong value that was found.
type unmet struct {
	requirement
	found string
}
