package meta

import (
	"errors"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// These are errors of Apply, which also returns ErrTooOld and the errors of the store. Each stops the partition.
var (
	ErrGap    = errors.New("meta: a record is missing")
	ErrBroken = errors.New("meta: the metadata contradict themselves")
)

// MaxStep is the most that one record advances the clock E, in microseconds. It is shorter than the life of a
// transaction (MaxSkew), so a single record after a quiet hour, or after a jump of the broker's clock, cannot make a
// new transaction expire.
const MaxStep = 5 * dsv.MicrosPerSecond

// MaxSkew is how long after its start time T0 a transaction can commit, in microseconds of E. Holders also refuse a T0
// that is further ahead than this.
const MaxSkew = 10 * dsv.MicrosPerSecond

const (
	outcomeRetention = 24 * 3600 * dsv.MicrosPerSecond // outcomes are kept until E > T0 + outcomeRetention
	maxAppend        = 1 << 57                         // the greatest append time, µs; JSON has no form for years above 9999
)

// AppendTime clamps a record's append time to the valid range, because a broker can report any time.
func AppendTime(reported int64) int64 { return min(max(reported, 0), maxAppend) }

// Input is one record as it was read from the log.
type Input struct {
	Partition  dsv.Partition
	Offset     int64
	AppendTime int64          // set by the broker, µs
	Record     *metapb.Record // nil if the record cannot be decoded, which makes it void
	Commits    []*Commit      // what DecodeCommits returns, if it was called already
}

// Effects describes what applying a record did. The caller owns the slices.
type Effects struct {
	Head           Head           // after the record
	Void           string         // why the record had no effect; "" if it had one
	Decided        *Decision      // a transaction committed or was rejected
	Grouped        []CommitResult // the result of each COMMIT in a GROUP
	Join           *Join          // a store became active
	Config         *Config        // the partition was configured
	PreviousConfig Config         // the CONFIG that was active before, or the zero Config
}

// Join says that a node's active store is now StoreID. Replaces is the previous id, or zero for the node's first store.
type Join struct {
	Node              dsv.NodeID
	StoreID, Replaces dsv.StoreID
}

// Head has a partition's applied offset, clocks and counters.
type Head struct {
	Partition  dsv.Partition
	Offset     int64    // of the newest applied record, -1 before the first
	T, E       int64    // the log clocks, µs: T dates versions, and E decides deadlines
	Void       uint64   // how many records had no effect
	Digest     [32]byte // over all rows and this head; zero before the first record
	Configured bool
	// HoldersChangedAt is the offset of the newest change of holders, or 0 if there was none. Such a change is a CONFIG
	// after the first, or a JOIN that replaces a store whose data directory is lost.
	HoldersChangedAt int64
	AppendTime       int64 // of the newest applied record, µs; 0 if it has no plausible one
}

// ReadHead returns the head of a partition.
func ReadHead(tx store.Txn, p dsv.Partition) (Head, error) {
	m := machine{tx: tx, p: p}
	if found, err := m.loadHead(); err != nil || !found {
		return Head{Partition: p, Offset: -1}, err
	}
	return m.currentHead(), nil
}

// ReadOffset returns the Offset that ReadHead would, without computing the digest.
func ReadOffset(tx store.Txn, p dsv.Partition) (int64, error) {
	m := machine{tx: tx, p: p}
	if found, err := m.loadHead(); err != nil || !found {
		return -1, err
	}
	return m.head.GetOffset(), nil
}

func (m *machine) currentHead() Head {
	p, h := m.p, m.head
	sum := headDigest(p, h)
	sum.add(m.sum)
	return Head{
		Partition: p, Offset: h.GetOffset(), T: h.GetTUs(), E: h.GetEUs(),
		Void: h.GetVoid(), Digest: sum.bytes(), Configured: h.GetConfigured(), HoldersChangedAt: h.GetHoldersOffset(),
		AppendTime: h.GetLastAppendUs() % maxAppend,
	}
}

// Applier applies records within one store transaction. It caches what nearly every record needs of a partition (the
// head, the CONFIG and the store ids), and writes the head only once, in Flush.
type Applier struct {
	tx       store.Txn
	machines []*machine
}

// NewApplier returns an Applier for tx. Nothing else may write rows of this package in tx.
func NewApplier(tx store.Txn) *Applier { return &Applier{tx: tx} }

// Apply applies the next record of a partition. A record with invalid content is void, not an error. After an error
// (ErrGap, ErrBroken, ErrCorrupt or one of the store) the caller must abort the store transaction, and the partition
// stops. The result does not depend on how the records are divided among Appliers.
func (r *Applier) Apply(in Input) (Effects, error) {
	m, err := r.machine(in.Partition)
	if err != nil {
		return Effects{}, err
	}
	if !IsNextOffset(m.head.GetOffset(), in.Offset) {
		return Effects{}, fmt.Errorf("%w: partition %d has %d, got %d", ErrGap, in.Partition, m.head.GetOffset(), in.Offset)
	}
	m.in, m.eff = in, Effects{}
	m.advance()
	for _, step := range [...]func() error{m.gcOutcomes, m.applyBody} {
		if err := step(); err != nil {
			return Effects{}, err
		}
	}
	if m.eff.Void != "" {
		m.head.Void++
	}
	m.eff.Head = m.currentHead()
	return m.eff, nil
}

// IsNextOffset reports whether offset may come directly after previous: it is the next one, or the first of a rebuilt
// log.
func IsNextOffset(previous, offset int64) bool {
	return offset == previous+1 || offset > previous && offset%dsv.LogPlaces == 0
}

// machine returns the state machine of a partition, and reads its head on first use.
func (r *Applier) machine(p dsv.Partition) (*machine, error) {
	for _, m := range r.machines {
		if m.p == p {
			return m, nil
		}
	}
	m := &machine{tx: r.tx, p: p}
	if _, err := m.loadHead(); err != nil {
		return nil, err
	}
	r.machines = append(r.machines, m)
	return m, nil
}

// Flush writes the heads. Until then, reads in the transaction do not see the new clocks and offsets.
func (r *Applier) Flush() error {
	for _, m := range r.machines {
		if err := m.storeHead(); err != nil {
			return err
		}
	}
	return nil
}

// advance moves the offset and the clocks to the current record.
func (m *machine) advance() {
	h, at := m.head, AppendTime(m.in.AppendTime)
	if h.GetOffset() >= 0 {
		h.EUs += min(max(at-h.GetLastAppendUs(), 0), MaxStep)
	}
	h.TUs = max(h.GetTUs(), at)
	h.LastAppendUs = at
	h.Offset = m.in.Offset
	h.Applied++
}

// applyBody applies the record itself.
func (m *machine) applyBody() error {
	rec := m.in.Record
	if rec == nil {
		return m.void(VoidUnreadable)
	}
	if c, ok := rec.GetBody().(*metapb.Record_Config); ok {
		return m.applyConfig(c.Config)
	}
	if !m.head.GetConfigured() {
		return m.void(VoidUnconfigured)
	}
	c, err := m.config()
	if err != nil {
		return err
	}
	if v := format.Level(rec.GetVersion()); !v.Includes(format.First) || !c.Level.Includes(v) {
		return m.void(VoidVersion)
	}
	switch b := rec.GetBody().(type) {
	case *metapb.Record_Commit:
		return m.commit(&c, m.commitsOfRecord(c)[0])
	case *metapb.Record_Group:
		return m.group(c)
	case *metapb.Record_Join:
		return m.join(c, b.Join)
	case *metapb.Record_Barrier:
		return nil
	case *metapb.Record_Mark:
		return m.mark(c, b.Mark)
	case *metapb.Record_Confirm:
		return m.confirm(c, b.Confirm)
	case *metapb.Record_Chunk:
		return m.applyChunk(c, b.Chunk)
	}
	return m.void(VoidKind)
}

// These are the reasons why a record is void, as in Effects.Void. The writer reacts to some of them. After VoidLate and
// VoidEpoch it retries the transaction under a new txid. After VoidAcks it appends the COMMIT again with other
// acknowledgements. After VoidNumber it appends the JOIN again with the next number.
const (
	VoidUnreadable   = "unreadable"               // not a record, altered, or of another version
	VoidVersion      = "version"                  // of a level above that of the active CONFIG
	VoidTooOld       = "too old to tell"          // CONFIG: of a higher level than format.Newest, so it is not void, but stops this node
	VoidKind         = "kind"                     // a kind of record that belongs to the other topic
	VoidUnconfigured = "before CONFIG"            // nothing counts before CONFIG
	VoidEpoch        = "another epoch"            // COMMIT: not the active epoch; CONFIG: not the next one
	VoidConfigured   = "changes what must stay"   // CONFIG: name, k, n, w and partitions
	VoidRank         = "another rank"             // CONFIG: a member would hold two shards of a version
	VoidMalformed    = "malformed"                // a name, id, count or combination out of range
	VoidPartition    = "another partition"        // the txid or the namespace belongs to another partition
	VoidPreimage     = "not of its coordinator"   // COMMIT: not by its gateway, as the preimage does not give the txid
	VoidLate         = "too late"                 // COMMIT: E is more than 10 s above T0
	VoidSeen         = "txid seen"                // COMMIT of a transaction that is already decided
	VoidAcks         = "too few acknowledgements" // COMMIT: fewer than w are from active stores
	VoidMember       = "not a member"             // JOIN of a node that CONFIG does not name
	VoidNumber       = "not the next number"      // JOIN: not one above the last; MARK: not after the last; CONFIRM: of another MARK, or again
	VoidSignature    = "signature"                // not signed by the required key
	VoidDoubleKey    = "two operations on a key"  // COMMIT
	VoidOps          = "number of operations"     // COMMIT: not 1 to 256, or more than 4096 / n
	VoidDigests      = "shard digests or markers" // COMMIT: a value without n digests, a marker with any
)

func (m *machine) void(reason string) error {
	m.eff.Void = reason
	return nil
}
