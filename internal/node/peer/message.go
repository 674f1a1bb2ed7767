package peer

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/tracing"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// Kinds of requests between nodes, each with a message of package wire.
const (
	kindPrepare     = 1
	kindAbort       = 2
	kindFetch       = 3
	kindInfo        = 4
	kindRepairParts = 5
	kindRepair      = 6

	kindEndorse   = 7
	kindPutNotes  = 8
	kindListNotes = 9
	kindGetNotes  = 10

	kindAudit = 11

	kindPrepareGroup = 12

	kindRenew = 13

	kindFetchBatch = 14

	kindPull = 15
)

// MaxMissingShards is how many missing shards one request may name.
const MaxMissingShards = 512

// maxSmallResponse bounds an acknowledgement, and a response without its shard, in bytes.
const maxSmallResponse = 16 << 10

var errMessage = dsv.Invalid("message", "is not well-formed")

// Proof lets a holder authorize a request by itself, without trusting the gateway. The gateway derives a key from the
// caller's token, and signs a statement for the holder's store with it, so the holder never sees the token. The proof
// also has the revision of the settings with which the gateway has authorized the request.
type Proof struct {
	Signer   *auth.Signer
	Verbs    auth.Verb
	Revision uint64
	Reader   audit.Caller  // for the audit record of this node's own shard; other holders derive it themselves
	Span     *tracing.Span // the parent of the holders' spans; nil unless the request is traced
}

// forStore returns the wire form of the proof, signed for one store.
func (p Proof) forStore(store dsv.StoreID) *wire.Proof {
	m := &wire.Proof{Verbs: uint32(p.Verbs), Revision: p.Revision, Span: p.Span.Bytes()}
	if p.Signer != nil {
		m.Token, m.Statement = p.Signer.ID, p.Signer.Statement(store)
		if chain := p.Signer.Chain; chain != nil {
			m.Chain = []byte(chain.Encoded())
		}
	}
	return m
}

// decodePrepareRequest returns a message with copies of the shards. The caller must wipe them, also after an error.
func decodePrepareRequest(b []byte) (m *wire.PrepareRequest, err error) {
	m = new(wire.PrepareRequest)
	if wire.Unmarshal(b, m, dsv.MaxBatchOps) != nil { // m may be partly filled
		err = errMessage
	}
	return m, err
}

func encodeFetch(q replica.FetchRequest, p *wire.Proof) []byte {
	return wire.Marshal(&wire.Fetch{
		Proof:     p,
		Namespace: q.Path.NS.String(),
		Key:       q.Path.Key.String(),
		ShareSet:  q.Set.Bytes(),
		Version:   q.Version,
		Probe:     q.Probe,
		Local:     q.ShardOnly,
		Next:      q.Next,
		Mounts:    q.Mounts,
		Describe:  q.Describe,
	})
}

func decodeFetch(b []byte) (q replica.FetchRequest, p *wire.Proof, err error) {
	m := new(wire.Fetch)
	if wire.Unmarshal(b, m, 0) != nil {
		return q, nil, errMessage
	}
	if q.Set, err = dsv.ShareSetFromBytes(m.ShareSet); err != nil {
		return q, nil, errMessage
	}
	q.Version, q.Probe, q.ShardOnly = m.Version, m.Probe, m.Local
	q.Next = m.Next
	q.Mounts = m.Mounts
	q.Describe = m.Describe
	if m.Key == "" && q.Set.IsZero() {
		q.Path.NS, err = dsv.ParseNamespace(m.Namespace)
	} else {
		q.Path, err = dsv.ParsePath(m.Namespace, m.Key)
	}
	return q, m.Proof, err
}

func encodeFetchResponse(a replica.FetchResponse) []byte {
	m := &wire.FetchResponse{Store: a.Store[:], Decided: a.Decided, HoldersOffset: a.HoldersChangedAt, State: uint32(a.State), Shard: a.Shard}
	m.Staged = lists.Map(a.Staged, dsv.TxID.Bytes)
	for _, e := range a.Effects {
		m.Effects = append(m.Effects, &wire.Effect{Key: e.Key.String(), OnlyAdds: e.OnlyAdds, MaxVersions: e.MaxVersions})
	}
	m.Batch = a.Batch
	return wire.Marshal(m)
}

// decodeFetchResponse wipes b, so that the shard remains only in the result, and after an error nowhere. It rejects a
// response that is much larger than the requested shard. Otherwise a compromised holder could make each read keep a
// full frame in memory.
func decodeFetchResponse(b []byte, shardSize int) (a replica.FetchResponse, err error) {
	m := new(wire.FetchResponse)
	defer func() {
		if clear(b); err != nil {
			clear(m.Shard)
			crypt.Wipe(m.Batch)
		}
	}()
	const elements = max(replica.MaxStaged, MaxBatch)
	if len(b) > shardSize+maxSmallResponse || wire.Unmarshal(b, m, elements) != nil || copy(a.Store[:], m.Store) != len(a.Store) {
		return a, errMessage
	}
	a.Decided, a.HoldersChangedAt, a.State, a.Shard = m.Decided, m.HoldersOffset, state.ShardState(m.State), m.Shard
	a.Batch = m.Batch
	for _, e := range m.Effects {
		key, _ := dsv.ParseKey(e.Key) // A malformed key counts as none.
		a.Effects = append(a.Effects, replica.Effect{Key: key, OnlyAdds: e.OnlyAdds, MaxVersions: e.MaxVersions})
	}
	for _, b := range m.Staged {
		t, err := dsv.TxIDFromBytes(b)
		if err != nil {
			return a, errMessage
		}
		a.Staged = append(a.Staged, t)
	}
	return a, nil
}

func encodeMissingShard(l state.ShardRef) *wire.MissingShard {
	return &wire.MissingShard{Namespace: l.Path.NS.String(), Key: l.Path.Key.String(), Version: l.Version, ShareSet: l.Set.Bytes()}
}

func decodeMissingShard(m *wire.MissingShard) (l state.ShardRef, err error) {
	l.Version = m.GetVersion()
	l.Set, _ = dsv.ShareSetFromBytes(m.GetShareSet()) // A malformed share set counts as none.
	l.Path, err = dsv.ParsePath(m.GetNamespace(), m.GetKey())
	return l, err
}

func encodeRepairRequest(q replica.RepairRequest) []byte {
	m := &wire.RepairRequest{Rank: uint32(q.Rank), Missing: lists.Map(q.Missing, encodeMissingShard)}
	for rank, id := range q.Stores {
		m.Helpers = append(m.Helpers, &wire.Helper{Rank: uint32(rank), Store: id[:]})
	}
	return wire.Marshal(m)
}

func decodeRepairRequest(b []byte) (q replica.RepairRequest, err error) {
	m := new(wire.RepairRequest)
	if wire.Unmarshal(b, m, MaxMissingShards+255) != nil {
		return q, errMessage
	}
	q = replica.RepairRequest{Rank: int(m.Rank), Stores: map[int]dsv.StoreID{}, Missing: make([]state.ShardRef, len(m.Missing))}
	for _, h := range m.Helpers {
		if len(h.Store) != len(dsv.StoreID{}) {
			return q, errMessage
		}
		q.Stores[int(h.Rank)] = dsv.StoreID(h.Store)
	}
	for i, l := range m.Missing {
		if q.Missing[i], err = decodeMissingShard(l); err != nil {
			return q, err
		}
	}
	return q, nil
}

// SetStatus copies into m what a node reports about its keys, files, disk and stopped partitions, and whether it is
// stopping.
func SetStatus(m *dsv.MemberStatus, i *wire.Info) {
	m.KeyAtRisk, m.StaleKeepers, m.DiskFree, m.DiskFloor = i.KeyAtRisk, i.StaleKeepers, i.DiskFree, i.DiskFloor
	m.People, m.Trusts, m.Keepers = fmt.Sprintf("%.40s", i.Custodians), fmt.Sprintf("%.40s", i.TrustedCas), fmt.Sprintf("%.1000s", i.Keepers)
	m.KeeperAlarm, m.Unreadable = i.KeeperAlarm, i.Unreadable
	m.AuditFailing = i.AuditFailing
	m.Store = fmt.Sprintf("%.20s", cmp.Or(i.Store, "badger"))
	m.StoreServer = fmt.Sprintf("%.100s", i.StoreServer)
	m.StoreAway = i.StoreUnreachable
	if placement.ValidName(i.Zone) {
		m.Zone = i.Zone
	}
	for p, at := range i.Partitions[:max(len(i.Partitions)-1, 0)] { // the last is the control topic
		if i.Refusing || HasStopped(at) {
			m.Stopped = append(m.Stopped, dsv.Partition(p))
		}
	}
	if i.Stopping {
		m.State = "stopping"
	}
	if i.Diskless {
		m.State = "diskless"
	}
	if i.Warning != "" {
		m.MustRun = []string{fmt.Sprintf("%s reports: %#q", m.Node, i.Warning)}
	}
}

// HasStopped reports whether a member says that it no longer reads a partition.
func HasStopped(at *wire.PartitionStatus) bool {
	noVote := at.Offset >= 0 && bytes.Equal(at.HeadDigest, make([]byte, 32)) // See replica.SyncMonitor.PartitionStatuses.
	return at.Lost || noVote
}

// IsLagging reports whether a holder has refused a request because it, or the sender, is behind the log.
func IsLagging(err error) bool {
	code := dsv.CodeOf(err)
	return code == dsv.CodeNotReady || code == holder.ErrOtherStore.Code
}

// maxText bounds each text of an error that crosses the wire, in bytes.
const maxText = 1024

func encodeError(err error) []byte {
	e := dsv.AsError(err)
	return wire.Marshal(&wire.Error{Kind: uint32(e.Kind), Code: sanitize(string(e.Code)), Field: sanitize(e.Field), Detail: sanitize(e.Detail), RetryMs: e.RetryAfter.Milliseconds()})
}

var controls = regexp.MustCompile(`\p{Cc}`)

// sanitize truncates a text that is sent to or from another node, and replaces its control characters, because such
// texts reach headers, logs and terminals.
func sanitize(s string) string {
	return controls.ReplaceAllString(strings.ToValidUTF8(strings.Clone(s[:min(len(s), maxText)]), ""), " ") // a substring would keep all of s in memory
}

// isCode reports whether s has the form of a dsv.Code.
var isCode = regexp.MustCompile(`^[a-z0-9_]{1,64}$`).MatchString

// forwardedCodes lists the kinds of a holder's errors that are forwarded to callers, and fixes the code of each. If a
// holder could choose the code, it could make a caller believe that a secret exists, or does not.
var forwardedCodes = map[dsv.Kind]dsv.Code{dsv.KindUnauthenticated: dsv.CodeUnauthenticated, dsv.KindDenied: dsv.CodeDenied, dsv.KindTooMany: dsv.CodeTooMany, dsv.KindDiskFull: dsv.CodeDiskFull}

// IsForCaller reports whether the caller should see this error of a holder.
func IsForCaller(err error) bool { return forwardedCodes[dsv.KindOf(err)] != "" }

// decodeError never fails: a malformed message or an unknown kind becomes an internal error. It does not trust the
// sender to keep the limits.
func decodeError(p []byte) *dsv.Error {
	m := new(wire.Error)
	if err := wire.Unmarshal(p, m, 0); err != nil || !isCode(m.Code) {
		return dsv.E(dsv.KindInternal, dsv.CodeInternal, "the other node's error could not be read")
	}
	kind := dsv.Kind(min(m.Kind, 255))
	if kind.Status() == dsv.KindInternal.Status() {
		kind = dsv.KindInternal
	}
	if dsv.Code(m.Code) == dsv.CodeLocked { // A gateway reports only those locks to its caller that it knows of itself.
		return dsv.E(dsv.KindUnavailable, dsv.CodeLocked, "the namespace is locked there")
	}
	return &dsv.Error{
		Kind: kind, Code: cmp.Or(forwardedCodes[kind], dsv.Code(m.Code)), Field: sanitize(m.Field), Detail: sanitize(m.Detail),
		RetryAfter: time.Duration(max(0, min(m.RetryMs, 3_600_000))) * time.Millisecond,
	}
}
