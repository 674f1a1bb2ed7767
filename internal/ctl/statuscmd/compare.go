package statuscmd

import (
	"cmp"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/protocol/divergence"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// comparedStatus is the status of one node, with the findings that the answers of all members add.
type comparedStatus struct {
	dsv.Status
	Answers []answerSummary `json:"answers"`
}

// answerSummary is what one member has reported about its copy of the log.
type answerSummary struct {
	Node       dsv.NodeID            `json:"node"`
	State      string                `json:"state,omitempty"` // of the cluster, as this member sees it
	Partitions []dsv.PartitionStatus `json:"partitions,omitempty"`
	Error      string                `json:"error,omitempty"` // why it gave no status
	Code       dsv.Code              `json:"code,omitempty"`

	text string
}

// needsRecheck reports whether the round has a difference that may be only a matter of timing.
func (r statusRound) needsRecheck() bool {
	return slices.ContainsFunc(r.answers, func(m memberAnswer) bool {
		aheadUnnoticed := r.lacksRecordsOf(m) && stanceOf(m) != divergence.Refuses
		return aheadUnnoticed || refusesToken(m.err) || r.unproven(m)
	})
}

// compare returns the status that the round shows. A difference that timing could explain counts only if the round
// before had it too. That may be r itself, unless r is in doubt.
func (r statusRound) compare(before statusRound) comparedStatus {
	s := comparedStatus{Status: r.shown}
	var copies []divergence.Copy
	var refusing, unproven []dsv.NodeID
	for _, m := range r.answers {
		earlier := before.answerOf(m.node)
		c := r.copyOf(m, earlier)
		copies = append(copies, c)
		s.Answers = append(s.Answers, summarize(m, c.Stance))
		if refusesToken(m.err) && refusesToken(earlier.err) {
			refusing = append(refusing, m.node)
		}
		if r.unproven(m) && before.unproven(earlier) {
			unproven = append(unproven, m.node)
		}
	}
	if unproven != nil {
		health.Amend(&s.Status, r.notCompared(unproven,
			"no token was sent to %[1]s, whose configuration or member key differs from what %[2]s expects"))
	}
	if refusing != nil {
		f := r.notCompared(refusing, "the token that %[2]s accepts is refused by %[1]s: "+
			"it may have been created or revoked in records that only some nodes have")
		health.Amend(&s.Status, f.WithNext("Keep every disk, and ask again with a token that is older and was never revoked."))
	}
	if !health.Contains(s.Findings, health.MembersDisagree) {
		health.Amend(&s.Status, cmp.Or(divergence.Compare(copies), r.reportedDisagreement()))
	}
	return s
}

func (r statusRound) answerOf(node dsv.NodeID) memberAnswer {
	i := slices.IndexFunc(r.answers, func(m memberAnswer) bool { return m.node == node })
	if i < 0 {
		return memberAnswer{}
	}
	return r.answers[i]
}

// asPeer returns what a member has reported to the named node over their own connection, if it has answered there.
func (r statusRound) asPeer(node dsv.NodeID) (_ dsv.MemberStatus, answered bool) {
	i := slices.IndexFunc(r.shown.Members, func(m dsv.MemberStatus) bool { return m.Node == node && m.Shards >= 0 })
	if i < 0 {
		return dsv.MemberStatus{}, false
	}
	return r.shown.Members[i], true
}

// unproven reports whether a member has failed its proof, and does not answer the named node either. One that answers
// it may only be waiting for its turn to follow a new log, or its address may lead elsewhere from this machine.
func (r statusRound) unproven(m memberAnswer) bool {
	_, answered := r.asPeer(m.node)
	return m.unproven && !answered
}

// copyOf returns what a member's answer says of its copy. earlier is its answer in the round before.
func (r statusRound) copyOf(m, earlier memberAnswer) divergence.Copy {
	c := divergence.Copy{Node: m.node, Generation: generationOf(m.status.Partitions), Stance: stanceOf(m)}
	if peer, answered := r.asPeer(m.node); m.unproven && answered && len(r.shown.Partitions) > 0 {
		// A member on another log has another configuration, so it fails the proof. Its offset still shows which log it is on.
		c.Generation = int(peer.Position / int64(len(r.shown.Partitions)) / dsv.LogPlaces)
		c.Stance = divergence.Waits
		return c
	}
	if m.err != nil {
		c.Generation = generationOf(r.shown.Partitions)
		return c
	}
	if r.lacksRecordsOf(earlier) {
		c.Stance = divergence.Lost
	}
	c.Differing = lists.FilterMap(r.answers, func(other memberAnswer) (dsv.NodeID, bool) {
		return other.node, statesDiffer(m.status.Partitions, other.status.Partitions)
	})
	return c
}

// stanceOf derives a member's stance from its own answer alone.
func stanceOf(m memberAnswer) divergence.Stance {
	trimmed := func(p dsv.PartitionStatus) bool { return p.Diverged != "" && p.Begin > p.Applied+1 }
	hasApplied := func(p dsv.PartitionStatus) bool { return p.Applied >= 0 }
	switch {
	case dsv.CodeOf(m.err) == dsv.CodeLogDiverged:
		return divergence.Refuses
	case !slices.ContainsFunc(m.status.Partitions, hasApplied):
		return divergence.Unknown
	case slices.ContainsFunc(m.status.Partitions, trimmed):
		return divergence.Waits
	case health.Contains(m.status.Findings, health.LogDamaged):
		return divergence.Refuses
	case health.Contains(m.status.Findings, health.TopicsGone, health.TopicsMissing, health.LogClosed):
		return divergence.Waits
	}
	return divergence.Follows
}

// lacksRecordsOf reports whether a member has applied an offset that the log has not reached, according to all ends
// that Kafka has reported to the members in this round. One broker's answer is not enough, since a stale leader reports
// an old end.
func (r statusRound) lacksRecordsOf(m memberAnswer) bool {
	for i, p := range m.status.Partitions {
		end := int64(-1)
		for _, other := range r.answers {
			partitions := other.status.Partitions
			if i < len(partitions) && partitions[i].End/dsv.LogPlaces == p.Applied/dsv.LogPlaces {
				end = max(end, partitions[i].End)
			}
		}
		if 0 <= end && end <= p.Applied {
			return true
		}
	}
	return false
}

// statesDiffer reports whether two members have another digest, or another log clock, at the same offset.
func statesDiffer(one, other []dsv.PartitionStatus) bool {
	for i := range min(len(one), len(other)) {
		p, q := one[i], other[i]
		pAt, _, _ := strings.Cut(p.Digest, ":")
		qAt, _, _ := strings.Cut(q.Digest, ":")
		digestsDiffer := pAt == qAt && p.Digest != q.Digest
		clocksDiffer := p.Applied == q.Applied && !p.T.Equal(q.T.Time)
		if digestsDiffer || clocksDiffer {
			return true
		}
	}
	return false
}

func generationOf(partitions []dsv.PartitionStatus) (generation int) {
	for _, p := range partitions {
		generation = max(generation, int(p.Applied/dsv.LogPlaces))
	}
	return generation
}

// reportedDisagreement returns a disagreement that a member has found by itself, or nil. A member may reach nodes that
// this machine cannot. The text is quoted, because a compromised node could give advice about others.
func (r statusRound) reportedDisagreement() *health.Finding {
	for _, m := range r.answers {
		if i := health.Index(m.status.Findings, health.MembersDisagree); i >= 0 {
			f := m.status.Findings[i]
			return health.MembersDisagree.Newf("%s says: %#.300q", m.node, f.Text).About(f.Subject, "")
		}
	}
	return nil
}

// notCompared returns the finding about nodes that gave no status. format takes their names, and that of the named node.
func (r statusRound) notCompared(nodes []dsv.NodeID, format string) *health.Finding {
	subject := divergence.Names(nodes)
	return health.MembersNotCompared.Newf(format, subject, r.shown.Node).About(subject, "")
}

var stanceTexts = map[divergence.Stance]string{
	divergence.Unknown: "has read no record",
	divergence.Follows: "follows the log",
	divergence.Waits:   "waits for a log that it can follow",
	divergence.Lost:    "has records that the log lacks",
	divergence.Refuses: "has stopped reading the log",
}

func summarize(m memberAnswer, stance divergence.Stance) answerSummary {
	if m.err == nil {
		return answerSummary{Node: m.node, State: m.status.State, Partitions: m.status.Partitions, text: stanceTexts[stance]}
	}
	text := dsv.AsError(m.err).Detail
	if m.unproven {
		text = "got no token, since it has another configuration or member key"
	}
	return answerSummary{Node: m.node, Error: m.err.Error(), Code: dsv.CodeOf(m.err), text: text}
}

// answerLines shows each member's own answer, if a finding says that the answers differ.
func answerLines(w io.Writer, s comparedStatus) {
	if !health.Contains(s.Findings, health.MembersDisagree, health.MembersNotCompared) {
		return
	}
	output.Row(w)
	output.Row(w, "ASKED", "LOG", "POSITION", "NEWEST RECORD", "ANSWER")
	for _, m := range s.Answers {
		if len(m.Partitions) == 0 {
			output.Row(w, string(m.Node), "?", "?", "?", m.text)
			continue
		}
		var offset int64
		for _, p := range m.Partitions {
			offset += (p.Applied + 1) % dsv.LogPlaces
		}
		newest := slices.MaxFunc(m.Partitions, func(p, q dsv.PartitionStatus) int { return p.T.Compare(q.T.Time) })
		output.Row(w, string(m.Node), strconv.Itoa(generationOf(m.Partitions)), output.FormatCount(offset), output.FormatTime(newest.T), m.text)
	}
}
