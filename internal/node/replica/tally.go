package replica

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// voter is a member, with the stores that it proved on the connection over which it sent records.
type voter struct {
	node   dsv.NodeID
	stores []dsv.StoreID
}

// votes are the hashes of the records that one voter has sent, from tally.next on.
type votes struct {
	by     *voter
	hashes [][sha256.Size]byte
}

// agreedRecord is a record that k voters have sent identically.
type agreedRecord struct {
	commitlog.Record
	before [32]byte // the digest of the state that it follows
	voters []*voter
}

// tally finds the records of one partition that k voters agree on. At most k-1 members lie, so one of the k has read
// such a record from Kafka, or has pulled it by this same rule. Until then only a record's hash is kept, and nothing
// of it is decoded. A tally is not safe for concurrent use.
type tally struct {
	partition dsv.Partition
	k         int

	agreed []agreedRecord // those before next that are not applied yet
	bytes  int            // of agreed
	next   int64          // the first offset without agreement
	digest [32]byte       // of the state before next
	votes  map[dsv.NodeID]*votes
}

// restart forgets all votes, and goes on after head.
func (t *tally) restart(head meta.Head) {
	t.agreed = nil
	t.bytes = 0
	t.next = head.Offset + 1
	t.digest = head.Digest
	t.votes = map[dsv.NodeID]*votes{}
}

// advance drops the records that are applied, and the votes of those who are no longer eligible. If the remaining
// records do not follow from head, or rest on such a vote, it restarts.
func (t *tally) advance(head meta.Head, eligible func(*voter) bool) {
	for len(t.agreed) > 0 && t.agreed[0].Offset <= head.Offset {
		t.bytes -= len(t.agreed[0].Body) + recordOverhead
		t.agreed[0] = agreedRecord{}
		t.agreed = t.agreed[1:]
	}
	maps.DeleteFunc(t.votes, func(_ dsv.NodeID, v *votes) bool { return !eligible(v.by) })
	if len(t.agreed) == 0 {
		t.moveTo(head.Offset+1, head.Digest)
		return
	}
	lostVote := func(r agreedRecord) bool {
		return slices.ContainsFunc(r.voters, func(v *voter) bool { return !eligible(v) })
	}
	if t.agreed[0].before != head.Digest || slices.ContainsFunc(t.agreed, lostVote) {
		t.restart(head)
	}
}

// moveTo drops the votes before an offset, which must not be before next.
func (t *tally) moveTo(next int64, digest [32]byte) {
	for _, v := range t.votes {
		v.hashes = v.hashes[min(int64(len(v.hashes)), next-t.next):]
	}
	t.next = next
	t.digest = digest
}

// nextRange returns the records to ask of a voter: those after its votes, as far as there is room for more.
func (t *tally) nextRange(node dsv.NodeID) *wire.PullRange {
	cast := 0
	if v := t.votes[node]; v != nil {
		cast = len(v.hashes)
	}
	room := max(0, min(MaxPullRecords-cast, 2*MaxPullRecords-cast-len(t.agreed)))
	return &wire.PullRange{Partition: uint32(t.partition), From: t.next + int64(cast), Limit: uint32(room)}
}

// cast counts the records that a voter has sent, the first of them for the offset from. A voter has one vote for each
// offset, and votes without a gap. So the last of k honest voters to send a record always completes its agreement.
func (t *tally) cast(by *voter, from int64, records [][]byte) {
	own := t.votes[by.node]
	if own == nil || !slices.Equal(own.by.stores, by.stores) {
		own = &votes{by: by}
		t.votes[by.node] = own
	}
	for i, encoded := range records {
		offset := from + int64(i)
		if offset != t.next+int64(len(own.hashes)) || len(own.hashes) >= MaxPullRecords {
			continue
		}
		own.hashes = append(own.hashes, sha256.Sum256(encoded))
		if offset == t.next {
			t.count(own.hashes[0], encoded)
		}
	}
}

// count accepts a record for the offset next, if it has k votes and follows from the state before it.
func (t *tally) count(hash [sha256.Size]byte, encoded []byte) {
	var voters []*voter
	for _, v := range t.votes {
		if len(v.hashes) > 0 && v.hashes[0] == hash {
			voters = append(voters, v.by)
		}
	}
	if len(voters) < t.k {
		return
	}
	m := new(wire.LogRecord)
	if wire.Unmarshal(encoded, m, 0) != nil || !t.isNext(m) {
		return
	}
	rec := commitlog.Record{Partition: t.partition, Offset: m.Offset, Epoch: m.Epoch, AppendTime: m.AppendTimeUs, Body: m.Body}
	copy(rec.Incarnation[:], m.Incarnation)
	t.agreed = append(t.agreed, agreedRecord{Record: rec, before: t.digest, voters: voters})
	t.bytes += len(rec.Body) + recordOverhead
	t.moveTo(t.next+1, [32]byte(m.DigestAfter))
}

// isNext reports whether a record continues this node's log. Honest voters may have read another one.
func (t *tally) isNext(m *wire.LogRecord) bool {
	sameOffset := m.Partition == uint32(t.partition) && m.Offset == t.next
	return sameOffset && bytes.Equal(m.DigestBefore, t.digest[:]) && len(m.DigestAfter) == len(t.digest)
}
