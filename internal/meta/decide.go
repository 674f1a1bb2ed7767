package meta

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Decision is the outcome of a transaction, with all that a holder needs to keep or
// remove its shards.
type Decision struct {
	*Prepare
	Status TxStatus // committed or rejected
	Ops    []DecidedOp
	Config *Config // in force
}

// DecidedOp is one operation of a decided transaction.
type DecidedOp struct {
	Op        uint16 // 0-based, as in the share set
	Path      dsv.Path
	Kind      metapb.OpKind
	Version   uint64 // committed: the version assigned or affected; else 0
	ShareSet  dsv.ShareSet
	HasShards bool // false: holders staged a mark
	Gone      []GoneSet
	AllGone   bool // all versions above GoneAfter up to Version were destroyed; Gone is empty then
	GoneAfter uint64
}

// GoneSet is a share set that was destroyed by name.
type GoneSet struct {
	Path     dsv.Path
	Version  uint64
	ShareSet dsv.ShareSet
}

// finish writes out as the outcome of the transaction and reports the decision. It
// returns err if that is set.
func (m *machine) finish(t *transaction, out *metapb.TxRow, states []*opState, err error) error {
	if err != nil {
		return err
	}
	p, key := t.Msg, txKey(t.Tx)
	out.DecidedOffset = m.in.Offset
	out.Namespace, out.Caller = p.GetNamespace(), p.GetCaller()
	if p.GetIdempotencyKey() != "" && len(out.GetDuplicateOf()) == 0 { // a refusal too: an earlier try may still be on its way
		out.IdempotencyKey, out.Shapes = p.GetIdempotencyKey(), shapesOf(p.GetOps())
		if err := m.keepAnswer(t.Tx, out); err != nil {
			return err
		}
	}
	if err := m.put(key, nil, out); err != nil {
		return err
	}
	m.eff.Decided, err = decisionOf(t, key, out, states)
	return err
}

// keepAnswer stores the transaction under its idempotency key. A row that is already
// there is of a forgotten transaction.
func (m *machine) keepAnswer(id dsv.TxID, out *metapb.TxRow) error {
	key := idemKey(m.p, out.GetNamespace(), out.GetCaller(), out.GetIdempotencyKey())
	old, err := get(m.tx, key, nil)
	if err != nil {
		return err
	}
	return m.putRaw(key, old, id.Bytes())
}

func decisionOf(t *transaction, key []byte, out *metapb.TxRow, states []*opState) (*Decision, error) {
	d := &Decision{Prepare: t.Prepare, Config: t.config, Ops: make([]DecidedOp, len(t.Keys))}
	var err error
	if d.Status, err = statusOf(key, out); err != nil {
		return nil, err
	}
	for i, op := range t.Msg.GetOps() {
		o := &d.Ops[i]
		o.Op, o.Path, o.Kind = uint16(i), t.Path(i), op.GetKind()
		o.ShareSet = dsv.ShareSet{Tx: t.Tx, Op: uint16(i)}
		o.HasShards = HasShards(op.GetKind())
		if d.Status.State == TxCommitted {
			o.Version, o.Gone, o.GoneAfter = out.GetResults()[i].GetVersion(), states[i].gone, states[i].goneAfter
			o.AllGone = op.GetAll()
		}
	}
	return d, nil
}
