package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/inspect"
	"github.com/dsvault/dsv/tests/kit/long"
)

// reader is a replica of n1 that is handed its records instead of reading a log.
type reader struct {
	t     testing.TB
	rep   *Replica
	conf  meta.Config
	first *metapb.Record // CONFIG
	key   ed25519.PrivateKey
	next  map[dsv.Partition]int64
	txs   uint64
	at    int64 // what the broker says is the time, 0 for a good one
}

func newReader(t testing.TB) *reader {
	r := &reader{t: t, next: map[dsv.Partition]int64{}, conf: meta.Config{
		Cluster: "test", Members: []dsv.NodeID{"n1", "n2", "n3"}, Q: dsv.Quorum{K: 2, N: 3, W: 3}, Partitions: 1}}
	seed := make([]byte, 32) // of all keys here but the stores'
	key := ed25519.NewKeyFromSeed(seed)
	r.key = key
	public := []byte(key.Public().(ed25519.PublicKey))
	r.conf.Operators, r.conf.MemberKeys = [][]byte{public}, [][]byte{public, public, public}
	config, err := r.conf.Sign(key, meta.Config{})
	if err != nil {
		t.Fatal(err)
	}
	r.first = &metapb.Record{Body: &metapb.Record_Config{Config: config}}
	st := badger.OpenMemory()
	t.Cleanup(func() { _ = st.Close() })
	r.rep, err = New(Config{Node: "n1", ClusterID: r.conf.ClusterID, Quorum: r.conf.Q, Partitions: 1,
		Store: st, Log: new(commitlog.Log), ShardCipherKey: dsv.SecretOf(make([]byte, 32)), MemberKey: dsv.SecretOf(seed), Clean: true})
	if err != nil {
		t.Fatal(err)
	}
	r.record(0, r.first)
	for i, m := range r.conf.Members {
		r.record(0, &metapb.Record{Body: &metapb.Record_Join{Join: meta.NewJoin(r.conf.ClusterID, 0, m, 1, storeOf(t, i), key)}})
	}
	return r
}

func storeOf(t testing.TB, i int) proof.Store {
	s := proof.NewStore(binary.BigEndian.AppendUint64(nil, uint64(i)))
	return s
}

// bytes applies what lies in the log; an error would stop every node, for good.
func (r *reader) bytes(p dsv.Partition, body []byte) error {
	rec := commitlog.Record{Partition: p, Offset: r.next[p], AppendTime: cmp.Or(r.at, 1_700_000_000_000_000+r.next[p]*1000), Body: body}
	r.next[p]++
	return r.rep.applier.applySplitting(context.Background(), []entry{r.rep.applier.decode(rec)})
}

// record applies a record in a partition; one that is too long for the log is
// left out.
func (r *reader) record(p dsv.Partition, rec *metapb.Record) error {
	body, err := meta.Encode(rec)
	if err != nil {
		return nil
	}
	return r.bytes(p, body)
}

// mutation sets one field of a message, at any depth, to an extreme value.
type mutation struct {
	name string
	do   func(protoreflect.Message)
}

func extremes(f protoreflect.FieldDescriptor) (values []any) {
	switch f.Kind() {
	case protoreflect.StringKind:
		return []any{"", "\x00", "!badger!", strings.Repeat("x", 40<<10), strings.Repeat("x", 900_000)}
	case protoreflect.BytesKind:
		return []any{[]byte{}, []byte{1}, make([]byte, 40<<10), make([]byte, 900_000)}
	case protoreflect.BoolKind:
		return []any{true, false}
	case protoreflect.EnumKind:
		return []any{protoreflect.EnumNumber(0), protoreflect.EnumNumber(99), protoreflect.EnumNumber(-1)}
	case protoreflect.Int64Kind:
		return []any{int64(0), int64(math.MinInt64), int64(math.MaxInt64)}
	case protoreflect.Uint64Kind:
		return []any{uint64(0), uint64(math.MaxUint64)}
	case protoreflect.Uint32Kind:
		return []any{uint32(0), uint32(math.MaxUint32)}
	}
	panic(fmt.Sprint("no extremes of ", f.Kind()))
}

// mutations are those of every field that m has, and of the messages in it.
func mutations(m protoreflect.Message) (all []mutation) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		inside := func(get func(protoreflect.Message) protoreflect.Message) {
			for _, x := range mutations(get(m)) {
				all = append(all, mutation{string(f.Name()) + "." + x.name, func(m protoreflect.Message) { x.do(get(m)) }})
			}
		}
		switch {
		case f.IsList():
			for _, n := range []int{0, 2, 300, 20_000} {
				all = append(all, mutation{fmt.Sprint(f.Name(), " x ", n), func(m protoreflect.Message) { repeat(m.Mutable(f).List(), n) }})
			}
			if f.Message() != nil && m.Get(f).List().Len() > 0 {
				inside(func(m protoreflect.Message) protoreflect.Message { return m.Mutable(f).List().Get(0).Message() })
			}
		case f.Message() != nil:
			if m.Has(f) {
				inside(func(m protoreflect.Message) protoreflect.Message { return m.Mutable(f).Message() })
			}
		default:
			for i, v := range extremes(f) {
				all = append(all, mutation{fmt.Sprintf("%s extreme %d", f.Name(), i), func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOf(v)) }})
			}
		}
	}
	return all
}

// repeat makes a list n long, with copies of its first element.
func repeat(l protoreflect.List, n int) {
	for l.Len() > 0 && l.Len() < n {
		l.Append(l.Get(0))
	}
	l.Truncate(min(n, l.Len()))
}

// transaction is the COMMIT of one operation under a new txid. seal puts the PREPARE into it,
// which a test can change before.
func (r *reader) transaction(kind metapb.OpKind) (p *metapb.Prepare, c *metapb.Commit, seal func() *metapb.Record) {
	ns, err := dsv.ParseNamespace("app")
	if err != nil {
		r.t.Fatal(err)
	}
	r.txs++
	preimage := binary.BigEndian.AppendUint64(make([]byte, 24), r.txs)
	op := &metapb.Op{Key: "K", Kind: kind}
	switch kind {
	case metapb.OpKind_DESTROY:
		op.Versions = []uint64{1}
	case metapb.OpKind_KEEP:
		op.KeptVersion, op.RequestedKind = 1, metapb.OpKind_PUT
	}
	if meta.HasShards(kind) {
		op.Digests, op.PaddedSize = [][]byte{make([]byte, 32), make([]byte, 32), make([]byte, 32)}, 64
	}
	p = &metapb.Prepare{Txid: dsv.TxIDOf(0, r.rep.Partitions.Head(0).E, "n1", preimage).Bytes(), Gateway: "n1", Namespace: ns.String(), Ops: []*metapb.Op{op},
		RequestedAtUs: 1, Caller: "c", RequestId: "r", IdempotencyKey: fmt.Sprint("i", r.txs), Epoch: 1}
	c = &metapb.Commit{Preimage: preimage}
	var keys []proof.Store // of the holders
	for rank, h := range r.conf.HoldersOf(ns) {
		c.Acks = append(c.Acks, &metapb.Ack{Holder: uint32(rank)})
		keys = append(keys, storeOf(r.t, int(h[1]-'1')))
	}
	return p, c, func() *metapb.Record {
		if c.Prepare == nil {
			c.Prepare, _ = proto.Marshal(p)
			for i, a := range c.Acks[:min(len(c.Acks), len(keys))] {
				if len(a.GetStoreId()) == 0 {
					proto.Merge(a, meta.Acknowledge(r.conf.ClusterID, keys[i], sha256.Sum256(c.Prepare))[0])
				}
			}
		}
		return &metapb.Record{Body: &metapb.Record_Commit{Commit: c}}
	}
}

// founder signs the settings of these tests. Its own is the first.
var founder = auth.NewToken()

func (r *reader) tokenSetting() *metapb.Setting {
	s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "n", Verbs: auth.AllVerbs.Names(), Prefixes: []string{""}, TTL: time.Hour})
	if err != nil {
		r.t.Fatal(err)
	}
	founder.Sign(r.conf.ClusterID, s)
	return s
}

func (r *reader) founding() *metapb.Record {
	s, err := auth.Issue(founder, auth.TokenRequest{Name: "n", Verbs: auth.Admin.Names(), Prefixes: []string{""}})
	if err != nil {
		r.t.Fatal(err)
	}
	auth.SignAs(auth.Operator, r.key, r.conf.ClusterID, s)
	return &metapb.Record{Body: &metapb.Record_Setting{Setting: s}}
}

// Nobody becomes the first admin by signing their own token, whoever comes first.
func TestNoTokenSignsItself(t *testing.T) {
	r := newReader(t)
	own := r.founding()
	founder.Sign(r.conf.ClusterID, own.GetSetting())
	for i, rec := range []*metapb.Record{r.first, own, r.founding()} {
		if err := r.record(commitlog.Control, rec); err != nil || r.rep.Partitions.Tokens().Has(founder.ID) != (i == 2) {
			t.Errorf("record %d: %v, the token counts: %v", i, err, r.rep.Partitions.Tokens().Has(founder.ID))
		}
	}
}

// Whatever a record says, it is applied: an error would stop every node at it, and
// again after each restart.
func TestNoRecordStopsTheReplica(t *testing.T) {
	long.Slow(t)
	r := newReader(t)
	must := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	setting := func(s *metapb.Setting) *metapb.Record {
		return &metapb.Record{Body: &metapb.Record_Setting{Setting: s}}
	}
	must("CONFIG", r.record(commitlog.Control, r.first))
	must("the first token", r.record(commitlog.Control, r.founding()))
	for _, m := range mutations(r.tokenSetting().ProtoReflect()) {
		made := r.tokenSetting()
		must("setting", r.record(commitlog.Control, setting(made)))
		for _, s := range []*metapb.Setting{r.tokenSetting(), auth.Revocation(made.Id)} {
			m.do(s.ProtoReflect())
			founder.Sign(r.conf.ClusterID, s)
			must("signed setting, "+m.name, r.record(commitlog.Control, setting(s)))
			m.do(s.ProtoReflect())
			must("setting, "+m.name, r.record(commitlog.Control, setting(s)))
			must("setting in a partition, "+m.name, r.record(0, setting(s)))
		}
	}
	var token metapb.Token
	must("token", proto.Unmarshal(r.tokenSetting().Value, &token))
	for _, m := range mutations(token.ProtoReflect()) {
		changed := proto.CloneOf(&token)
		m.do(changed.ProtoReflect())
		value, err := proto.Marshal(changed)
		must("token", err)
		s := &metapb.Setting{Type: auth.TokenType, Id: changed.Id, Revision: 1, Value: value}
		founder.Sign(r.conf.ClusterID, s)
		must("token, "+m.name, r.record(commitlog.Control, setting(s)))
	}
	for _, r.at = range []int64{math.MinInt64, -1, math.MaxInt64} {
		must(fmt.Sprint("setting at ", r.at), r.record(commitlog.Control, setting(r.tokenSetting())))
	}
	r.at = 0
	for kind := metapb.OpKind_CREATE; kind <= metapb.OpKind_KEEP; kind++ {
		p, _, seal := r.transaction(kind)
		for _, m := range mutations(p.ProtoReflect()) {
			p, _, seal := r.transaction(kind)
			m.do(p.ProtoReflect())
			what := fmt.Sprint("COMMIT of ", kind, ", ", m.name)
			must(what, r.record(0, seal()))
			must(what+", in the control topic", r.record(commitlog.Control, seal()))
		}
		for _, m := range mutations(seal().GetCommit().ProtoReflect()) {
			_, c, seal := r.transaction(kind)
			seal()
			m.do(c.ProtoReflect())
			must(fmt.Sprint("COMMIT of ", kind, ", ", m.name), r.record(0, seal()))
		}
	}
	for _, base := range []*metapb.Record{
		{Body: &metapb.Record_Join{Join: meta.NewJoin(r.conf.ClusterID, 0, "n2", 2, storeOf(t, 7), r.key)}},
		r.first,
		{Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}},
	} {
		for _, m := range mutations(base.ProtoReflect()) {
			rec := proto.CloneOf(base)
			m.do(rec.ProtoReflect())
			must(fmt.Sprintf("%T, %s", rec.Body, m.name), r.record(0, rec))
		}
	}
	if st := r.rep.Inspector.Stats(); int64(st.Partitions[0].Head.Void) == st.Partitions[0].Head.Offset+1 || len(inspect.TokenIDs(r.rep.Partitions.Tokens())) == 0 {
		t.Errorf("nothing had an effect: %+v", st)
	}
}

// FuzzApply: no bytes in the log are an error of applying them.
func FuzzApply(f *testing.F) {
	r := newReader(f)
	for kind := metapb.OpKind_CREATE; kind <= metapb.OpKind_KEEP; kind++ {
		_, _, seal := r.transaction(kind)
		b, err := meta.Encode(seal())
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, b)
	}
	for _, s := range []*metapb.Setting{r.tokenSetting(), auth.Revocation("0123456789abcdef")} {
		b, err := meta.Encode(&metapb.Record{Body: &metapb.Record_Setting{Setting: s}})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, b)
	}
	f.Fuzz(func(t *testing.T, one, two []byte) {
		for _, p := range []dsv.Partition{0, commitlog.Control} {
			for _, b := range [][]byte{one, two, one} {
				if err := r.bytes(p, b); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// What only a later version understands is void until an operator allows it, also for those who know it.
func TestSettingOfAHigherLevel(t *testing.T) {
	for version, want := range map[uint32]int{1: 1, format.Newest + 1: 0} {
		r := newReader(t)
		if err := r.record(commitlog.Control, r.first); err != nil {
			t.Fatal(err)
		}
		rec := r.founding()
		rec.Version = version
		e := entry{Record: commitlog.Record{Partition: commitlog.Control, Offset: 1, AppendTime: 1_700_000_000_000_000}, body: rec}
		if err := r.rep.applier.applySplitting(t.Context(), []entry{e}); err != nil || len(inspect.TokenIDs(r.rep.Partitions.Tokens())) != want {
			t.Errorf("version %d: %d tokens, %v", version, len(inspect.TokenIDs(r.rep.Partitions.Tokens())), err)
		}
	}
}
