package setuptest

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"io"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// ReadLog returns every record of the log, by partition and offset.
func ReadLog(t *testing.T, l setup.Layout) map[string]*metapb.Record {
	t.Helper()
	r := &setup.Directory{Dir: l.Dir, Topology: Stored(t, l)}
	w, err := r.LogAccess()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cfg, err := w.Config(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	lg, err := commitlog.Open(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lg.Close() }()
	left := int64(0)
	for _, p := range lg.Partitions() {
		end, err := lg.EndOffset(ctx, p)
		if err != nil {
			t.Fatal(err)
		}
		left += end
	}
	if err := lg.Start(nil); err != nil {
		t.Fatal(err)
	}
	out := map[string]*metapb.Record{}
	for int64(len(out)) < left {
		b, err := lg.Poll(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range b.Records {
			rec := meta.Decode(x.Body)
			if rec == nil {
				t.Fatal("a record cannot be read")
			}
			out[dsv.Position{Partition: x.Partition, Offset: x.Offset}.String()] = rec
		}
	}
	return out
}

// AppendRaw appends any bytes, as anybody with access to Kafka could.
func AppendRaw(ctx context.Context, l *commitlog.Log, body []byte, p dsv.Partition) error {
	done := make(chan error, 1)
	if err := l.Append(p, body, func(_ int64, err error) { done <- err }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// AppendConfig appends a CONFIG to some partitions.
func AppendConfig(ctx context.Context, l *commitlog.Log, pb *metapb.Config, to ...dsv.Partition) error {
	return logio.AppendConfigs(ctx, l, to, pb)
}

// Interrupt leaves the directory and the log as a command does that has claimed its CONFIG, and then fails to append it.
func Interrupt(t *testing.T, l setup.Layout, command string, change func(*setup.Directory, meta.Config) meta.Config) {
	r := View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	Must(t, err)
	log, err := configlog.Open(t.Context(), r, command, nil)
	Must(t, err)
	defer log.Close()
	before := log.Found.Config
	next := change(r, before)
	next.Salt = configlog.Salt(key, before)
	pb, err := next.Sign(key, before)
	Must(t, err)
	claim := &auth.Setting{Type: logio.ClaimType, Id: command, Value: next.Sum[:]}
	auth.SignAs(auth.Operator, key, before.ID(), claim)
	Must(t, logio.AppendSetting(t.Context(), log.Log, claim))
	Must(t, r.RememberConfigs(append(slices.Clip(log.Found.Configs), pb)))
}

// RebuildLog leaves the log as a finished log rebuild --close does.
func RebuildLog(t *testing.T, l setup.Layout) {
	ctx, r := t.Context(), View(t, l, io.Discard)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	Must(t, err)
	old, err := configlog.Open(ctx, r, "test", nil)
	Must(t, err)
	defer old.Close()
	cfg, err := old.Access.Config(ctx)
	Must(t, err)
	configs, before, err := r.KnownConfigs()
	Must(t, err)
	closed := before
	closed.Closed = true
	closing, err := closed.Sign(key, before)
	Must(t, err)
	configs = append(configs, closing)
	log, generation, err := recovery.BeginGeneration(ctx, cfg, closed, key, 0)
	Must(t, err)
	defer log.Close()
	Must(t, r.RememberConfigs(configs))
	Must(t, AppendConfig(ctx, old.Log, configs[1], old.Partitions()...))
	chunk, next := &metapb.Chunk{}, closed
	next.Generation = generation
	for range log.Partitions() {
		next.Starts = append(next.Starts, meta.LogStart{Next: 1, Sum: [32]byte(meta.ChainSum(meta.RowsSum(chunk), nil))})
	}
	pb, err := next.Sign(key, closed)
	Must(t, err)
	for _, c := range append(configs, pb) {
		Must(t, AppendConfig(ctx, log, c, log.Partitions()...))
	}
	Must(t, logio.AppendSetting(ctx, log, recovery.FilledSetting(next, key, cfg.Key, false)))
	body, err := meta.Encode(&metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}})
	Must(t, err)
	Must(t, AppendRaw(ctx, log, body, commitlog.Control))
}

// SignedConfigs founds a cluster, and returns what signs the CONFIGs that follow the first one.
func SignedConfigs(t *testing.T) (top setup.Topology, first []byte, sign func(change func(*meta.Config)) []byte) {
	t.Helper()
	top = Topology("127.0.0.1:1")
	if err := top.Check(); err != nil {
		t.Fatal(err)
	}
	keys := setup.NewKeys(&top)
	if err := top.SignFirstConfig(keys); err != nil {
		t.Fatal(err)
	}
	first, err := base64.StdEncoding.DecodeString(top.Config)
	if err != nil {
		t.Fatal(err)
	}
	_, now, err := meta.ReadChain([][]byte{first}, top.Cluster.ID)
	if err != nil {
		t.Fatal(err)
	}
	return top, first, func(change func(*meta.Config)) []byte {
		next := now
		change(&next)
		pb, err := next.Sign(ed25519.NewKeyFromSeed(keys.Operators[0].Reveal()), now)
		if err != nil {
			t.Fatal(err)
		}
		b, err := proto.Marshal(pb)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
}
