package auth

import (
	"encoding/hex"
	"slices"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/format"
)

// replicaClaims tell apart the programs that log in under one name. The first one that a JWT has counts.
var replicaClaims = []string{
	"/kubernetes.io/pod/name", // The next pod of a StatefulSet has the same name, and so takes its predecessor's place.
	"/kubernetes.io/pod/uid",
	"nomad_allocation_id",
	"/google/compute_engine/instance_id",
	"machine_id",   // Fly.io
	"check_run_id", // a job of GitHub Actions
	"run_id",       // a run of GitHub Actions, whose jobs cannot be told apart
	"job_id",       // GitLab and Buildkite
}

// ReplicaOf returns which of a caller's replicas has a JWT, or "" if its claims do not show that. name is the caller's.
// A replica appears only in audit records: no right, limit or logout depends on it.
func ReplicaOf(claims map[string]any, name string) string {
	for _, claim := range replicaClaims {
		values := ClaimValues(claims, claim)
		if len(values) != 1 || values[0] == "" {
			continue
		}
		replica := values[0]
		namespaces := ClaimValues(claims, NamespaceClaim)
		if len(namespaces) == 1 && name != claims["sub"] { // Unlike sub, this name may be shared by several namespaces.
			replica += "." + namespaces[0]
		}
		return asVariableValue(replica)
	}
	return ""
}

// asVariableValue returns a text if a pass can carry it. Otherwise it returns its beginning, and a hash that keeps
// different texts apart.
func asVariableValue(text string) string {
	if IsVariableValue(text) {
		return text
	}
	const kept = 44
	hash := hex.EncodeToString(crypt.Sum([]byte(text))[:8])
	label := CleanLabel(text)
	if readable := label[:min(len(label), kept)] + "-" + hash; IsVariableValue(readable) {
		return readable
	}
	return hash
}

// replicaBindingID marks the admission in which a pass carries its replica. It sorts after every real one, and has the
// revision 0, which no binding has. Clients of earlier releases parse passes too, and this form passes through them
// unchanged.
const replicaBindingID = "ffffffffffffffff"

// encodedOthers returns Others, followed by the admissions that stand for the groups and the replica.
func (p *Pass) encodedOthers() []Admission {
	others := slices.Clip(p.Others)
	if len(p.Groups) > 0 {
		others = append(others, Admission{BindingID: groupsBindingID, Values: p.Groups})
	}
	if p.Replica != "" {
		others = append(others, Admission{BindingID: replicaBindingID, Values: []string{p.Replica}})
	}
	return others
}

// hasRoomFor reports whether an admission with an id can follow all that the pass encodes.
func (p *Pass) hasRoomFor(id string) bool {
	all := append([]Admission{{BindingID: p.BindingID}}, p.encodedOthers()...)
	return len(all) < MaxBindings && all[len(all)-1].BindingID < id
}

// isReplica reports whether an encoded admission stands for the replica.
func (a Admission) isReplica() bool {
	return a.BindingID == replicaBindingID && a.Revision == 0 && len(a.Values) == 1
}

// SetReplica names the replica, if the format level allows that and the bindings leave room for it.
func (p *Pass) SetReplica(replica string, level format.Level) {
	if p.hasRoomFor(replicaBindingID) && level.Has(format.Replicas) {
		p.Replica = replica
	}
}
