package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// FixedError means that a Kafka service keeps Init from configuring the topics as required. Its text says for each
// setting what depends on it, and whether Config.Managed would help.
type FixedError struct {
	managed  []string // as in Config
	settings []fixedSetting
}

type fixedSetting struct {
	requirement
	evidence string // what the service did, as a clause that follows the setting's name
	stays    bool   // the service's own value is known, and wrong
}

// Unfit reports whether no choice of the operator can make the service usable.
func (e *FixedError) Unfit() bool {
	return slices.ContainsFunc(e.settings, func(s fixedSetting) bool { return s.stays && !s.waivable })
}

func (e *FixedError) Error() string {
	var text strings.Builder
	text.WriteString("this Kafka does not let DSV choose all settings of its topics:")
	choice := slices.Clone(e.managed)
	for _, s := range e.settings {
		fmt.Fprintf(&text, "\n  %s %s. DSV asks for %s, so that %s.", s.name, s.evidence, s.describe(), s.promise)
		if !s.waivable {
			text.WriteString(" It cannot work with another value.")
		}
		choice = append(choice, s.name)
	}
	if e.Unfit() {
		text.WriteString("\nUse another Kafka, or have the limit lifted")
	} else {
		fmt.Fprintf(&text, "\nTo leave that to the service, write `managed_settings: [%s]` under log.kafka in the topology, "+
			"and run this again", strings.Join(choice, ", "))
	}
	text.WriteString(": see docs/install/managed-kafka.md")
	return text.String()
}

// add records a setting, unless the other topic has had the same fault.
func (e *FixedError) add(s fixedSetting) {
	if !slices.ContainsFunc(e.settings, func(other fixedSetting) bool { return other.name == s.name }) {
		e.settings = append(e.settings, s)
	}
}

// stillUnmet returns the error for the settings of st that have stayed wrong.
func stillUnmet(cfg Config, st *topicState) *FixedError {
	e := &FixedError{managed: cfg.Managed}
	for _, topic := range cfg.Topics() {
		for _, u := range st.unmet[topic] {
			e.add(fixedSetting{requirement: u.requirement, evidence: fmt.Sprintf("stays %q", u.found), stays: true})
		}
	}
	return e
}

// findRefused returns a *FixedError with each of ws that the service refuses for a new topic, or nil if the refusal
// has another cause. A service names only its first objection, so each setting gets a dry run of its own.
func findRefused(cfg Config, ws []requirement, dryRun func(...requirement) kadm.CreateTopicResponse) error {
	bare := dryRun()
	if bare.Err != nil {
		return nil
	}
	e := &FixedError{managed: cfg.Managed}
	for _, w := range ws {
		resp := dryRun(w)
		if !refusesSetting(resp.Err) {
			continue
		}
		own := bare.Configs[w.name].Value
		evidence := fmt.Sprintf("is refused (%.200q)", resp.ErrMessage)
		e.add(fixedSetting{requirement: w, evidence: evidence, stays: own != nil && !w.accepts(*own)})
	}
	if len(e.settings) == 0 {
		return nil
	}
	return e
}

// refusesSetting reports whether err is one with which services refuse a setting.
func refusesSetting(err error) bool {
	return errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.InvalidRequest)
}
