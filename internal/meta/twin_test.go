package meta

import (
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// twin decides as the machine must (docs/design/protocol.md, doc.go), with maps and
// slices and no thought of cost: nothing is ever forgotten, everything is
// searched. It shares no code with the machine but names, PartitionOf and
// Config.HoldersOf.
type twin struct {
	p             dsv.Partition
	cfg           *Config
	t, e, last    int64
	applied, void uint64
	txs           map[dsv.TxID]*twinTx
	seen          map[dsv.TxID]bool // of any COMMIT, void ones too
	order         []dsv.TxID        // decided ones
	secrets       map[dsv.Path]*twinSecret
	stores        map[dsv.NodeID][]dsv.StoreID // the last one is active
}

type twinTx struct {
	id      dsv.TxID
	p       *metapb.Prepare
	state   TxState
	code    dsv.Code
	failed  int
	dup     dsv.TxID
	results []*metapb.OpResult
	gone    [][]dsv.ShareSet // per op, committed
}

type twinSecret struct {
	versions []*Version
	changed  int64
}

func newTwin(p dsv.Partition) *twin {
	return &twin{p: p, txs: map[dsv.TxID]*twinTx{}, seen: map[dsv.TxID]bool{}, secrets: map[dsv.Path]*twinSecret{}, stores: map[dsv.NodeID][]dsv.StoreID{}}
}

// apply returns whether the record is void and what it decided.
func (w *twin) apply(in Input) (void bool, decided *twinTx) {
	if w.applied > 0 && in.AppendTime > w.last {
		w.e += min(in.AppendTime-w.last, 5*second)
	}
	w.last, w.t = in.AppendTime, max(w.t, in.AppendTime)
	w.applied++
	ok, decided := w.evaluate(in)
	if !ok {
		w.void++
	}
	return !ok, decided
}

func (w *twin) evaluate(in Input) (ok bool, decided *twinTx) {
	rec := in.Record
	switch {
	case rec == nil || rec.GetSetting() != nil:
		return false, nil
	case rec.GetConfig() != nil:
		return w.config(rec.GetConfig()), nil
	case w.cfg == nil:
		return false, nil
	case rec.GetBarrier() != nil:
		return true, nil
	case rec.GetJoin() != nil:
		return w.join(rec.GetJoin()), nil
	case rec.GetCommit() != nil:
		x := w.commit(rec.GetCommit(), in.Offset)
		return x != nil, x
	}
	return false, nil
}

func (w *twin) config(c *metapb.Config) bool {
	if w.cfg != nil || len(c.GetSignature()) == 0 { // the driver's bad ones have none
		return false
	}
	cfg, err := configOf(c.GetDocument(), Config{})
	w.cfg = &cfg
	return err == nil
}

func (w *twin) join(j *metapb.Join) bool {
	node := dsv.NodeID(j.GetNode())
	if !slices.Contains(w.cfg.Members, node) || j.GetNumber() != uint64(len(w.stores[node])+1) || len(j.GetSignature()) == 0 {
		return false
	}
	w.stores[node] = append(w.stores[node], dsv.StoreID(j.GetStoreId()))
	return true
}

// valid returns the transaction of a COMMIT, nil if it is void for what it says.
func (w *twin) valid(c *metapb.Commit) *twinTx {
	p := new(metapb.Prepare)
	_ = proto.Unmarshal(c.GetPrepare(), p)
	id, _ := dsv.TxIDFromBytes(p.GetTxid())
	w.seen[id] = true
	n, err := dsv.ParseNamespace(p.GetNamespace())
	sum, name := sha256.Sum256(c.GetPreimage()), sha256.Sum256([]byte(p.GetGateway()))
	if _, seen := w.txs[id]; seen || id.Partition != w.p || w.e > id.T0+10*second || err != nil || PartitionOf(n, w.cfg.Partitions) != w.p || string(id.Nonce[:]) != string(name[:2])+string(sum[:14]) {
		return nil
	}
	if len(p.GetOps()) == 0 || len(p.GetOps()) > 256 {
		return nil
	}
	for i, op := range p.GetOps() {
		for _, other := range p.GetOps()[:i] {
			if op.GetKey() == other.GetKey() {
				return nil
			}
		}
		if _, err := dsv.ParseKey(op.GetKey()); err != nil {
			return nil
		}
		want := 0
		if k := op.GetKind(); k == create || k == update || k == put {
			want = w.cfg.Q.N
		}
		if len(op.GetDigests()) != want {
			return nil
		}
	}
	return &twinTx{id: id, p: p}
}

// answer is the transaction whose kept outcome has this one's idempotency key.
func (w *twin) answer(ns, caller, key string) *twinTx {
	for _, id := range w.order {
		x := w.txs[id]
		if x.code != CodeDuplicate && x.code != dsv.CodeIdempotencyReuse && (x.results != nil || x.code != "") && key != "" && x.p.GetIdempotencyKey() == key && x.p.GetCaller() == caller && x.p.GetNamespace() == ns &&
			w.e <= x.id.T0+24*3600*second {
			return x
		}
	}
	return nil
}

func asked(op *metapb.Op) metapb.OpKind { return max(op.GetRequestedKind(), op.GetKind()%keep) }

func (w *twin) duplicate(x *twinTx) bool {
	first := w.answer(x.p.GetNamespace(), x.p.GetCaller(), x.p.GetIdempotencyKey())
	if first == nil {
		return false
	}
	x.state, x.code, x.dup = TxRejected, CodeDuplicate, first.id
	a, b := first.p.GetOps(), x.p.GetOps()
	same := len(a) == len(b)
	for i := 0; same && i < len(a); i++ {
		same = a[i].GetKey() == b[i].GetKey() && asked(a[i]) == asked(b[i]) && a[i].GetAll() == b[i].GetAll() &&
			slices.Equal(a[i].GetVersions(), b[i].GetVersions()) &&
			(a[i].IfVersion == nil && b[i].IfVersion == nil || a[i].IfVersion != nil && b[i].IfVersion != nil && *a[i].IfVersion == *b[i].IfVersion)
	}
	if !same {
		x.code = dsv.CodeIdempotencyReuse
	}
	return true
}

func (w *twin) commit(c *metapb.Commit, off int64) *twinTx {
	x := w.valid(c)
	if x == nil {
		return nil
	}
	for i, a := range c.GetAcks() {
		if i > 0 && a.GetHolder() <= c.GetAcks()[i-1].GetHolder() {
			return nil
		}
	}
	n, _ := dsv.ParseNamespace(x.p.GetNamespace())
	var acks []uint32
	for r, h := range w.cfg.HoldersOf(n) {
		ids := w.stores[h]
		for _, a := range c.GetAcks() {
			if int(a.GetHolder()) == r && len(ids) > 0 && string(a.GetStoreId()) == string(ids[len(ids)-1][:]) {
				acks = append(acks, uint32(r))
				break
			}
		}
	}
	if len(acks) < w.cfg.Q.W {
		return nil
	}
	w.txs[x.id] = x
	w.order = append(w.order, x.id)
	if !w.duplicate(x) {
		w.decide(x, n, acks, off)
	}
	return x
}

func (w *twin) decide(x *twinTx, n dsv.Namespace, acks []uint32, off int64) {
	x.state = TxRejected
	for i, op := range x.p.GetOps() {
		k, _ := dsv.ParseKey(op.GetKey())
		if x.code = w.refuses(op, w.secrets[dsv.Path{NS: n, Key: k}]); x.code != "" {
			x.failed = i + 1
			return
		}
	}
	for _, c := range x.p.GetChecks() {
		if k, _ := dsv.ParseKey(c.GetKey()); w.secrets[dsv.Path{NS: n, Key: k}].live() != c.GetVersion() {
			x.code = dsv.CodeVersionMismatch
			return
		}
	}
	x.state = TxCommitted
	for i, op := range x.p.GetOps() {
		k, _ := dsv.ParseKey(op.GetKey())
		w.carryOut(x, i, op, dsv.Path{NS: n, Key: k}, acks, off)
	}
}

// live is the live version's number, 0 for none.
func (s *twinSecret) live() uint64 {
	if s == nil {
		return 0
	}
	for _, v := range s.versions {
		if v.Intervals[len(v.Intervals)-1].To == 0 {
			return v.Number
		}
	}
	return 0
}

func (w *twin) refuses(op *metapb.Op, s *twinSecret) dsv.Code {
	live := s.live()
	switch op.GetKind() {
	case create:
		if live > 0 {
			return dsv.CodeExists
		}
	case update, del:
		if live == 0 {
			return dsv.CodeNotFound
		}
	case undelete:
		if s == nil {
			return dsv.CodeNotFound
		}
		if live > 0 {
			return dsv.CodeExists
		}
		if s.versions[len(s.versions)-1].Destroyed {
			return dsv.CodeDestroyed
		}
	case destroy:
		if s == nil {
			return dsv.CodeNotFound
		}
		for _, n := range op.GetVersions() {
			if n == 0 || n > uint64(len(s.versions)) {
				return dsv.CodeNotFound
			}
		}
	case keep:
		if n := op.GetKeptVersion(); s == nil || n == 0 || n > uint64(len(s.versions)) {
			return dsv.CodeVersionMismatch
		}
	}
	if op.IfVersion != nil && *op.IfVersion != live {
		return dsv.CodeVersionMismatch
	}
	return ""
}

func (w *twin) carryOut(x *twinTx, i int, op *metapb.Op, at dsv.Path, acks []uint32, off int64) {
	if op.GetKind() == keep {
		x.results = append(x.results, &metapb.OpResult{Key: at.Key.String(), Kind: op.GetRequestedKind(), Version: op.GetKeptVersion(), Unchanged: true})
		x.gone = append(x.gone, nil)
		return
	}
	s := w.secrets[at]
	if s == nil {
		s = &twinSecret{}
		w.secrets[at] = s
	}
	s.changed = off
	boundary := int64(0)
	for _, v := range s.versions {
		for _, iv := range v.Intervals {
			boundary = max(boundary, iv.From, iv.To)
		}
	}
	now := max(boundary+1, w.t)
	res := &metapb.OpResult{Key: at.Key.String(), Kind: op.GetKind(), Version: uint64(len(s.versions))}
	set := dsv.ShareSet{Tx: x.id, Op: uint16(i)}
	var gone []dsv.ShareSet
	end := func() {
		v := s.versions[s.live()-1]
		v.Intervals[len(v.Intervals)-1].To = now
		if !HasShards(op.GetKind()) {
			v.Intervals[len(v.Intervals)-1].DeletedBy = x.p.GetCaller()
		}
	}
	switch op.GetKind() {
	case create, update, put:
		if s.live() > 0 {
			end()
		}
		res.Version, res.ValidFromUs = res.Version+1, now
		s.versions = append(s.versions, &Version{
			Path: at, Number: res.Version, ShareSet: set, Intervals: []Interval{{From: now}}, RequestedAt: x.p.GetRequestedAtUs(),
			Author: x.p.GetCaller(), PaddedSize: int(op.GetPaddedSize()), Digests: op.GetDigests(), CommittedOffset: off,
			ShareSetE: w.e, Holders: acks,
		})
	case del:
		end()
		res.ValidToUs = now
	case undelete:
		v := s.versions[len(s.versions)-1]
		v.Intervals = append(v.Intervals, Interval{From: now, UndeletedBy: x.p.GetCaller()})
		res.ValidFromUs = now
	case destroy:
		if !op.GetAll() {
			res.Version = op.GetVersions()[len(op.GetVersions())-1]
		}
		for _, v := range s.versions {
			if !op.GetAll() && !slices.Contains(op.GetVersions(), v.Number) {
				continue
			}
			if !v.Destroyed {
				if !op.GetAll() {
					gone = append(gone, v.ShareSet)
				}
				v.Destroyed, v.Digests, v.Holders = true, nil, nil
				v.Destruction = &metapb.Destruction{By: x.p.GetCaller(), AtUs: now}
			}
			if s.live() == v.Number {
				end()
				res.ValidToUs, res.Version = now, v.Number
			}
		}
	}
	x.results = append(x.results, res)
	x.gone = append(x.gone, gone)
}
