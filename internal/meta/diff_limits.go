package meta

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// LimitRows collects the limits of the namespaces in a snapshot. Limits have no history, so only the outcomes of the
// last day show which of two snapshots has the later ones. The zero LimitRows is ready to use.
type LimitRows struct {
	encoded    map[string]string // by namespace
	namespaces []string          // the keys of encoded
	changes    []limitsChange    // each committed SET_LIMITS that still has its outcome
	applied    map[dsv.TxID]bool // the transactions of changes
	cleared    int64             // HeadRow.ClearedUs
}

type limitsChange struct {
	tx        dsv.TxID
	namespace string
}

// Add processes a chunk of the snapshot.
func (l *LimitRows) Add(chunk *metapb.Chunk) {
	if l.encoded == nil {
		l.encoded = map[string]string{}
		l.applied = map[dsv.TxID]bool{}
	}
	for _, r := range chunk.GetRows() {
		key := r.GetKey()
		if len(key) < prefixLen {
			continue
		}
		switch key[prefixLen-1] {
		case kindLimits:
			if ns, err := namespaceOfLimits(key); err == nil {
				l.encoded[ns.String()] = string(r.GetValue())
				l.namespaces = append(l.namespaces, ns.String())
			}
		case kindTx:
			l.addOutcome(r)
		case kindHead:
			if head := new(metapb.HeadRow); proto.Unmarshal(r.GetValue(), head) == nil {
				l.cleared = head.GetClearedUs()
			}
		}
	}
}

func (l *LimitRows) addOutcome(r *metapb.Row) {
	id, ok := txOfKey(r.GetKey())
	outcome := new(metapb.TxRow)
	if !ok || proto.Unmarshal(r.GetValue(), outcome) != nil {
		return
	}
	setsLimits := func(result *metapb.OpResult) bool { return result.GetKind() == metapb.OpKind_SET_LIMITS }
	if slices.ContainsFunc(outcome.GetResults(), setsLimits) {
		l.changes = append(l.changes, limitsChange{id, outcome.GetNamespace()})
		l.applied[id] = true
	}
}

// Len returns how many rows are kept in memory.
func (l *LimitRows) Len() int { return len(l.namespaces) + len(l.changes) }

// Compare returns the namespaces whose limits differ in another snapshot, in order. For those in lacked, the other
// snapshot has a change that l lacks. For those in differing, it may just be behind.
func (l *LimitRows) Compare(other *LimitRows) (lacked, differing []string) {
	ahead := map[string]bool{}
	for _, change := range other.changes {
		if !l.applied[change.tx] && change.tx.T0 >= l.cleared {
			ahead[change.namespace] = true
		}
	}
	namespaces := slices.Concat(l.namespaces, other.namespaces)
	slices.Sort(namespaces)
	for _, ns := range slices.Compact(namespaces) {
		switch {
		case l.encoded[ns] == other.encoded[ns]:
		case ahead[ns]:
			lacked = append(lacked, ns)
		default:
			differing = append(differing, ns)
		}
	}
	return lacked, differing
}
