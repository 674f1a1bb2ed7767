package reference

import (
	"bytes"
	"math/big"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

const (
	create, update, put = metapb.OpKind_CREATE, metapb.OpKind_UPDATE, metapb.OpKind_PUT
	remove, undelete    = metapb.OpKind_DELETE, metapb.OpKind_UNDELETE
	destroy, keep       = metapb.OpKind_DESTROY, metapb.OpKind_KEEP
	renew               = metapb.OpKind_RENEW
)

func writesValue(k metapb.OpKind) bool { return k == create || k == update || k == put || k == bring }

// commit decides a transaction. It returns nil if the record is void.
func (m *Machine) commit(c *metapb.Commit) *metapb.TxRow {
	p := new(metapb.Prepare)
	if !read(c.Prepare, p) || !m.wellFormed(p) || len(p.Checks) > 0 && m.config.Level < 2 || usesLevel4(p) && m.config.Level < 4 {
		return nil
	}
	id, err := dsv.TxIDFromBytes(p.Txid)
	if err != nil || id.Partition != m.partition || len(c.Preimage) != 32 ||
		!bytes.Equal(id.Nonce[:], slices.Concat(sum([]byte(p.Gateway))[:2], sum(c.Preimage)[:14])) {
		return nil
	}
	for i, a := range c.Acks {
		if a.Holder >= 255 || i > 0 && a.Holder <= c.Acks[i-1].Holder {
			return nil
		}
	}
	holders := m.holders(c)
	if m.outcomes[id] != nil || p.Epoch != m.config.Epoch || m.early() && m.config.Level >= 2 || id.T0 < m.head.EUs-life || len(holders) < int(m.config.W) {
		return nil
	}
	o := &metapb.TxRow{State: metapb.TxState_REJECTED, DecidedOffset: m.head.Offset, Namespace: p.Namespace, Caller: p.Caller}
	m.outcomes[id] = o
	q := request{p.Namespace, p.Caller, p.IdempotencyKey}
	if first, ok := m.answers[q]; ok && m.kept(first) {
		o.Code, o.DuplicateOf = "idempotency_key_reused", first.Bytes()
		if slices.EqualFunc(m.outcomes[first].Shapes, shapes(p), func(a, b *metapb.OpShape) bool { return proto.Equal(a, b) }) {
			o.Code = "duplicate"
		}
		return o
	}
	before, had := m.answers[q]
	if q.key != "" {
		m.answers[q], o.IdempotencyKey, o.Shapes = id, q.key, shapes(p)
	}
	if is(p.Ops[0], setMount) {
		return m.setMount(p.Ops[0].Options.Mount, o)
	}
	if is(p.Ops[0], setLimits) {
		return m.setLimits(p, o)
	}
	for i, op := range p.Ops {
		if code := m.secret(p.Namespace, op.Key).refuses(p, op, m.head.TUs, m.head.Offset, m.config.Level); code != "" {
			o.Code, o.FailedOp = string(code), uint32(i+1)
			if code == "overtaken" { // it is no answer
				o.IdempotencyKey, o.Shapes = "", nil
				if delete(m.answers, q); had {
					m.answers[q] = before
				}
			}
			return o
		}
	}
	for _, check := range p.Checks {
		s := m.secret(p.Namespace, check.Key)
		if s.current(m.head.TUs) != check.Version || check.ShareSet != nil && !bytes.Equal(s.newest().ShareSet, check.ShareSet) {
			o.Code = string(dsv.CodeVersionMismatch)
			return o
		}
	}
	o.State = metapb.TxState_COMMITTED
	if p.CallerName != "" && m.callers[p.Caller] == "" {
		m.callers[p.Caller] = p.CallerName
	}
	for i := range p.Ops {
		o.Results = append(o.Results, m.change(p, i, holders))
	}
	return o
}

func (m *Machine) wellFormed(p *metapb.Prepare) bool {
	_, badNamespace := dsv.ParseNamespace(p.Namespace)
	_, badGateway := dsv.ParseNodeID(p.Gateway)
	home := new(big.Int).SetBytes(sum([]byte(p.Namespace)))
	home.Mod(home, big.NewInt(int64(m.config.Partitions)))
	ok := badNamespace == nil && badGateway == nil && home.Int64() == int64(m.partition) &&
		len(p.Ops) >= 1 && len(p.Ops) <= 256 && len(p.Ops)*int(m.config.N) <= 4096 && len(p.Checks) <= 2256 &&
		len(p.Caller) <= 128 && len(p.CallerName) <= 128 && len(p.RequestId) <= 256 && len(p.IdempotencyKey) <= 128
	seen, named, labeled, flagged := map[string]bool{}, 0, 0, 0
	for _, op := range p.Ops {
		ok = ok && !seen[op.Key] && op.Kind >= create && op.Kind <= renew && syncFits(p, op) && optionsFit(op) && m.mountFits(p, op) && m.moveFits(p, op)
		if is(op, setLimits, setMount) {
			ok = ok && op.Key == "" && len(p.Ops) == 1 && len(p.Checks) == 0
		} else {
			ok = ok && isKey(op.Key)
		}
		named += len(options(op).Imported.GetIntervals()) + int(options(op).Imported.GetSkipped())
		if is(op, hide, show) {
			flagged += len(op.Versions)
		}
		labeled += min(len(options(op).Metadata.GetLabels()), 1)
		seen[op.Key], named = true, named+len(op.Versions)
		if writesValue(op.Kind) {
			ok = ok && len(op.Digests) == int(m.config.N) && allOf32(op.Digests)
		} else {
			ok = ok && len(op.Digests) == 0
		}
		if op.Kind == destroy {
			ok = ok && op.All == (len(op.Versions) == 0) && rises(op.Versions) && (op.KnownVersion == nil || m.config.Level >= 3)
		} else {
			ok = ok && !op.All && (len(op.Versions) == 0 || is(op, hide, show) && rises(op.Versions)) && (op.KnownVersion != nil) == is(op, purge)
		}
		if is(op, renew) || op.InheritsDates != nil {
			ok = ok && m.config.Level >= 9 && (op.InheritsDates == nil || is(op, update, put))
		} else {
			ok = ok && op.KeepsDue == nil && op.DropsExpiry == nil
		}
		if is(op, keep, renew) {
			ok = ok && (op.RequestedKind == update || op.RequestedKind == put)
		} else {
			ok = ok && op.RequestedKind == 0 && op.KeptVersion == 0
		}
	}
	for _, check := range p.Checks {
		ok = ok && isKey(check.Key)
		ok = ok && (check.ShareSet == nil || m.config.Level >= 8 && check.Version > 0 && len(check.ShareSet) == 28)
	}
	ok = ok && flagged*int(m.config.N) <= 16000
	ok = ok && (m.config.Level >= 6 || !slices.ContainsFunc(p.Ops, ofLevel6))
	ok = ok && (m.config.Level >= 7 || !slices.ContainsFunc(p.Ops, ofLevel7))
	ok = ok && (p.Inherited == nil || p.Inherited.NoDestroy == nil && p.Inherited.SyncMark == nil && p.Inherited.Inheritance == nil)
	ok = ok && !slices.ContainsFunc(p.Ops, func(op *metapb.Op) bool { return !m.inheritsFit(p, op) })
	return ok && named <= 1000 && labeled <= 8 && (named <= 256 || len(p.Ops) == 1 || !slices.ContainsFunc(p.Ops, ofLevel4))
}

func isKey(s string) bool {
	_, err := dsv.ParseKey(s)
	return err == nil
}

// holders are the ranks whose holder's active store has signed for this PREPARE.
func (m *Machine) holders(c *metapb.Commit) (ranks []uint32) {
	members := table(m.config, m.config.Holders, int(m.partition))
	for _, a := range c.Acks {
		if int(a.Holder) >= len(members) {
			continue
		}
		root, ok := proof.RootOf([32]byte(sum(c.Prepare)), a.Index, a.Size, a.Path)
		if ok && bytes.Equal(a.StoreId, m.stores[members[a.Holder]].GetStoreId()) &&
			m.signed(a.StoreId, a.Signature, proof.Prepare, eight(int64(a.Size)), root[:]) {
			ranks = append(ranks, a.Holder)
		}
	}
	return ranks
}

// shapes are what two requests under one idempotency key must have in common.
func shapes(p *metapb.Prepare) (all []*metapb.OpShape) {
	for _, op := range p.Ops {
		s := &metapb.OpShape{Key: op.Key, Kind: op.Kind, IfVersion: op.IfVersion, All: op.All, Versions: op.Versions}
		if is(op, keep, renew) {
			s.Kind = op.RequestedKind
		}
		if op.Options != nil {
			s.Options = sum(marshal(op.Options))
		}
		all = append(all, s)
	}
	return all
}
