package e2e

import (
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// The paths, each with its request and its response. All but the first take POST. An end-to-end connection also has the
// routes of the native API that only read metadata.
const (
	PathConfig  = "/e2e/config"  // nothing; Cluster
	PathRead    = "/e2e/read"    // Read; a list of Item, then Progress, then a part for the shard of each item
	PathRights  = "/e2e/rights"  // a list of Name; a list of auth.Verb
	PathCopy    = "/e2e/copy"    // Move; metapb.Copy
	PathKey     = "/e2e/key"     // Key; Verdict
	PathBegin   = "/e2e/begin"   // Begin; BeginResponse
	PathPrepare = "/e2e/stage"   // Prepare, then PREPARE, then a part for the shard of each operation; metapb.Ack
	PathCommit  = "/e2e/commit"  // Commit, then PREPARE; Verdict
	PathOutcome = "/e2e/outcome" // Outcome; Verdict
	PathChild   = "/e2e/child"   // Child; ChildTerms
	PathLookup  = "/e2e/lookup"  // Token; dsv.Identity
	PathRevoke  = "/e2e/revoke"  // Token; true
)

// The headers of a request.
const (
	HeaderCaller    = "Dsv-Caller" // see auth.Signer.Name
	HeaderMinOffset = "Dsv-Floor"  // the highest offset that a holder has reported for this read
)

// The headers of a response. Only a response that is read from a snapshot of a partition has the last two.
const (
	HeaderConfig         = "Dsv-Config"          // the id of the active CONFIG
	HeaderHoldersChanged = "Dsv-Holders-Changed" // the offset of the newest change of holders
	HeaderApplied        = "Dsv-Applied"         // the offset of the snapshot
)

// Cluster is what a member returns to any client, even an unauthenticated one.
type Cluster struct {
	Configs   [][]byte              `json:"configs"`   // for meta.ReadChain; the last is active
	Addresses map[dsv.NodeID]string `json:"addresses"` // hints
}

// Read asks about secrets of one namespace, as of one snapshot.
type Read struct {
	Namespace   string          `json:"namespace"`
	Queries     []ReadQuery     `json:"questions"`
	Consistency dsv.Consistency `json:"consistency,omitempty"`
	MinPosition *dsv.Position   `json:"min_position,omitempty"`
	Labels      bool            `json:"labels,omitempty"`  // each query is a separate get, which returns the labels too
	Current     bool            `json:"current,omitempty"` // asks for Item.Current

	// SkipPuts lets a holder ignore staged puts that cannot change the requested numbered versions. The holder decides
	// that from its own state, so the client must accept only equal responses from one offset. Earlier releases ignore
	// the field.
	SkipPuts bool `json:"skip_puts,omitempty"`
}

// ReadQuery asks for one version.
type ReadQuery struct {
	Key      string `json:"key"`
	Version  uint64 `json:"version,omitempty"`
	Number   uint64 `json:"number,omitempty"` // a meta.Version.Number, in place of Version
	AtMicros *int64 `json:"at_us,omitempty"`
	Shard    bool   `json:"shard,omitempty"`
}

// Item is the result of a ReadQuery.
type Item struct {
	Found    dsv.Found        `json:"found"`
	Problem  *dsv.Problem     `json:"problem,omitempty"` // a 404 or 410
	ShareSet []byte           `json:"share_set,omitempty"`
	Digests  [][]byte         `json:"digests,omitempty"`
	Current  *request.Current `json:"current,omitempty"`
}

// Progress is the part of a read's response in which holders may differ.
type Progress struct {
	NotFinal []int         `json:"not_final,omitempty"` // indexes of items
	Lag      time.Duration `json:"lag_ns,omitempty"`
	Pending  bool          `json:"pending,omitempty"`   // a staged write may still be decided
	OnlyPuts bool          `json:"only_puts,omitempty"` // each such write would only add a version; earlier releases never say so
}

// Name names a secret, or without a key all in and below a namespace.
type Name struct {
	Namespace string `json:"namespace"`
	Key       string `json:"key,omitempty"`
}

// NameOf returns the name of a path.
func NameOf(path dsv.Path) Name { return Name{path.NS.String(), path.Key.String()} }

// Path parses the name.
func (n Name) Path() (path dsv.Path, err error) {
	if n.Key == "" {
		path.NS, err = dsv.ParseNamespace(n.Namespace)
		return path, err
	}
	return dsv.ParsePath(n.Namespace, n.Key)
}

// Move asks for the copy that a purge names.
type Move struct {
	From    Name              `json:"from"`
	Options *metapb.OpOptions `json:"options"`
}

// Key names one of the caller's idempotency keys, as the caller has given it.
type Key struct {
	Namespace      string `json:"namespace"`
	IdempotencyKey string `json:"idempotency_key,omitempty"`
}

// Begin asks one holder for what PREPARE needs.
type Begin struct {
	Key
	Ops []Op `json:"ops"`
}

// Op is an operation of a Begin.
type Op struct {
	Kind     metapb.OpKind `json:"kind"`
	Key      string        `json:"key,omitempty"`
	Versions []uint64      `json:"versions,omitempty"`
}

// BeginResponse answers a Begin. The client need not trust it: if it is wrong, the holders refuse the prepare, or the
// client makes a needless request, or it writes a value that was already current.
type BeginResponse struct {
	T0         int64         `json:"t0"`
	Basis      request.Basis `json:"basis"`
	KeyUsed    bool          `json:"key_used,omitempty"`
	PaddedSize int           `json:"padded_size,omitempty"` // of the first secret's live version, if the caller may read it
	Trims      bool          `json:"trims,omitempty"`       // writes of that secret destroy old versions

	// An earlier release sets neither of these.
	Unreadable bool   `json:"unreadable,omitempty"` // the caller may not read the first secret
	Live       uint64 `json:"live,omitempty"`       // otherwise, the number of its live version, or 0 if it has none

	Expired map[int]uint64 `json:"expired,omitempty"` // see request.Write.CheckRevival; from level 9 on
}

// Prepare is the first part of a prepare request. The PREPARE and the holder's shards follow it.
type Prepare struct {
	IdempotencyKey string `json:"idempotency_key,omitempty"` // as in Key
}

// Commit is a COMMIT without its PREPARE.
type Commit struct {
	Preimage []byte        `json:"preimage"`
	Acks     []*metapb.Ack `json:"acks"` // by rank
}

// Outcome asks what has become of a transaction.
type Outcome struct {
	Operation string `json:"operation"`
	Epoch     uint64 `json:"epoch,omitempty"` // of its PREPARE; 0 if it is known to be decided
}

// Verdict is the outcome of a transaction. Its state is meta.TxExpired whenever the caller's PREPARE can never take
// effect, and meta.TxNone only for an unused idempotency key.
type Verdict struct {
	Tx     dsv.TxID            `json:"tx"`
	Status meta.TxStatus       `json:"status"`
	Labels dsv.Labels          `json:"labels,omitzero"` // of the secret of a single write
	Limits dsv.NamespaceLimits `json:"limits,omitzero"` // after a change of them
}

// Position returns the partition and the offset at which the transaction was decided.
func (v Verdict) Position() dsv.Position {
	return dsv.Position{Partition: v.Tx.Partition, Offset: v.Status.DecidedOffset}
}

// Child asks for the terms of a child of the caller's token.
type Child struct {
	Roles []string `json:"roles,omitempty"`
	Verbs []string `json:"verbs,omitempty"`

	Namespace dsv.Namespace `json:"namespace,omitzero"`
}

// ChildTerms answers a Child.
type ChildTerms struct {
	Narrowing auth.Narrowing `json:"keeps"`
	Restore   string         `json:"restore,omitempty"` // see auth.Signer.Child
	Login     dsv.Login      `json:"login"`             // with the parent's accessor and expiry
}

// Token names the caller's token or one of its children.
type Token struct {
	Accessor   string `json:"accessor"`
	Revocation []byte `json:"revocation,omitempty"` // see auth.Signer.Revocation
}
