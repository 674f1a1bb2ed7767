package health

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
)

// Severity says how bad a finding is. A greater value is worse.
type Severity uint8

// The severities. Those from Degraded on are also the states of a cluster.
const (
	Notice      Severity = iota // Nothing is harmed, but an operator has something to finish.
	Warning                     // Nothing is harmed yet.
	Degraded                    // The cluster serves, with less redundancy than it should have.
	KeyAtRisk                   // One more restart may leave a node sealed.
	ReadOnly                    // Some or all writes fail.
	Unavailable                 // Some or all reads fail.
)

// State returns the state of a cluster whose worst finding has this severity, as dsv.Status names it.
func (s Severity) State() string {
	switch s {
	case Notice, Warning:
		return dsv.Healthy
	case Degraded:
		return dsv.Degraded
	case ReadOnly:
		return dsv.ReadOnly
	case KeyAtRisk:
		return dsv.KeyAtRisk
	default:
		return dsv.Unavailable
	}
}

// Effect is a set of consequences that a finding has for the node that detects it.
type Effect uint16

// The effects. The first three close the gates of a [Monitor].
const (
	// ClosesAuthenticate means that a revoked token might pass here. It implies StallsWrites and FailsReadiness.
	ClosesAuthenticate Effect = 1 << iota
	// ClosesRead means that the node's copy must not be used. It implies ClosesWrite.
	ClosesRead
	// ClosesWrite means that the node must not begin a write, because it might not learn the outcome.
	ClosesWrite
	// StopsApplying means that the node applies no log records for now, and retries by itself. It still answers from
	// what it has applied. It implies ClosesWrite and StallsWrites.
	StopsApplying
	// StallsWrites means that the node reports to its peers that it acknowledges no writes.
	StallsWrites
	// PreventsServing means that the node has no state to answer from. It implies DelaysStart and FailsReadiness.
	PreventsServing
	// DelaysStart means that the node has not yet read the log and joined its partitions.
	DelaysStart
	// FailsReadiness means that a load balancer should send its callers to another node.
	FailsReadiness
	// Reported means that the node's status lists the finding, as a warning or an alarm by its severity.
	Reported

	noEffect Effect = 0
)

// withImplied adds the effects that follow from those in e.
func (e Effect) withImplied() Effect {
	if e&ClosesAuthenticate != 0 {
		e |= StallsWrites | FailsReadiness
	}
	if e&ClosesRead != 0 {
		e |= ClosesWrite
	}
	if e&StopsApplying != 0 {
		e |= ClosesWrite | StallsWrites
	}
	if e&PreventsServing != 0 {
		e |= DelaysStart | FailsReadiness
	}
	return e
}

// Kind is one entry of the catalog. Kinds are compared by their addresses.
type Kind struct {
	id       string
	severity Severity
	runbook  string
	next     string
	effects  Effect
}

// catalog has all kinds, in the order of their declarations.
var catalog []*Kind

// define adds a kind to the catalog. page is the path of its runbook below docs/, without the extension.
func define(id string, severity Severity, page string, effects Effect) *Kind {
	k := &Kind{id: id, severity: severity, runbook: "docs/" + page + ".md", effects: effects.withImplied()}
	catalog = append(catalog, k)
	return k
}

// ID returns the name of the kind, which stays the same across versions.
func (k *Kind) ID() string { return k.id }

// Severity returns how bad a finding of this kind is.
func (k *Kind) Severity() Severity { return k.severity }

// Runbook returns the page that tells an operator what to do, as a path from the root of the repository.
func (k *Kind) Runbook() string { return k.runbook }

// Advice returns the next step and the runbook in one line.
func (k *Kind) Advice() string { return k.next + " See " + k.runbook }

// Because returns a finding of this kind, or nil if cause is nil. If the kind closes a gate, cause is the
// error that clients get, so it should be a *dsv.Error.
func (k *Kind) Because(cause error) *Finding {
	if cause == nil {
		return nil
	}
	return &Finding{Kind: k, Cause: cause}
}

// Newf returns a finding of this kind whose cause is formatted as by fmt.Errorf.
func (k *Kind) Newf(format string, args ...any) *Finding {
	return k.Because(fmt.Errorf(format, args...))
}

// Finding is one thing that is wrong now. As an error it wraps its cause.
type Finding struct {
	Kind  *Kind
	Cause error

	subject  string
	plural   string
	next     string
	alarm    bool
	dueTo    *Kind
	explains []explained
}

// explained selects the findings of one kind: those about one subject, or all if that is empty.
type explained struct {
	kind    *Kind
	subject string
}

// Explaining returns a copy of f that is the cause of all findings of the given kinds. It is the counterpart of DueTo,
// for a cause that is found apart from its effects.
func (f Finding) Explaining(effects ...*Kind) *Finding { return f.ExplainingAbout("", effects...) }

// ExplainingAbout is Explaining for the findings about one subject.
func (f Finding) ExplainingAbout(subject string, effects ...*Kind) *Finding {
	f.explains = slices.Clone(f.explains)
	for _, kind := range effects {
		f.explains = append(f.explains, explained{kind, subject})
	}
	return &f
}

// DueTo returns a copy of f with a known cause. While that cause is present, it takes precedence over those in
// causesOf.
func (f Finding) DueTo(cause *Kind) *Finding {
	f.dueTo = cause
	return &f
}

// About returns a copy of f that is about one node, keeper or certificate. Findings of one kind with the same plural
// are shown as one, with that text: their subjects replace its first "%s". With an empty plural, f is shown alone.
func (f Finding) About(subject, plural string) *Finding {
	f.subject = subject
	f.plural = plural
	return &f
}

// WithNext returns a copy of f with another next step than that of its kind. Anybody can read the step.
func (f Finding) WithNext(step string) *Finding {
	f.next = step
	return &f
}

// AsAlarm returns a copy of f that is shown as an alarm.
func (f Finding) AsAlarm() *Finding {
	f.alarm = true
	return &f
}

// Error returns the message for an operator: the cause, and then the runbook. If the cause wraps another finding,
// only the runbook of that one is named, because it is nearer to what is wrong.
func (f *Finding) Error() string {
	if _, nested := errors.AsType[*Finding](f.Cause); nested {
		return f.Cause.Error()
	}
	return f.Cause.Error() + ". See " + f.Kind.runbook
}

// Unwrap returns the cause.
func (f *Finding) Unwrap() error { return f.Cause }

// Messages returns the message of each finding. The result is never nil, so it encodes as a JSON array.
func Messages(findings []*Finding) []string {
	messages := make([]string, len(findings))
	for i, f := range findings {
		messages[i] = f.Error()
	}
	return messages
}
