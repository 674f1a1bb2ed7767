package commitlog_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/faults"
)

const never = "9223372036854775807"

func onService(t *testing.T, s faults.Service) *world {
	t.Parallel()
	c, err := kfake.NewCluster(kfake.NumBrokers(3))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	s.Imitate(c)
	return &world{t: t, cfg: newConfig(c.ListenAddrs()[:1])}
}

// refusal runs Init, which must be refused before its time is up.
func (w *world) refusal() *commitlog.FixedError {
	w.t.Helper()
	limited := ctx(w.t)
	err := commitlog.Init(limited, w.cfg)
	fixed, ok := errors.AsType[*commitlog.FixedError](err)
	if !ok || limited.Err() != nil {
		w.t.Fatalf("Init: %v; its context: %v", err, limited.Err())
	}
	return fixed
}

// The refusal names a choice, and that choice works.
func TestManagedServices(t *testing.T) {
	for name, c := range map[string]struct {
		service        faults.Service
		choice, relies []string
	}{
		"like Confluent Cloud": {
			faults.Service{
				Refuses: []string{"compression.type", "flush.messages", "unclean.leader.election.enable"},
				Reports: map[string]string{"compression.type": "producer", "flush.messages": never, "unclean.leader.election.enable": "false"},
			},
			[]string{"compression.type", "flush.messages", "unclean.leader.election.enable"},
			[]string{"compression.type=producer", "flush.messages=" + never},
		},
		"like Redpanda": {
			faults.Service{Reports: map[string]string{"compression.type": "none", "flush.messages": ""}},
			[]string{"compression.type"},
			[]string{"compression.type=none", "flush.messages="},
		},
		"like MSK Express and Serverless": {
			faults.Service{
				Refuses: []string{"flush.messages", "min.insync.replicas", "unclean.leader.election.enable"},
				Reports: map[string]string{"min.insync.replicas": "2", "cleanup.policy": "Delete"},
			},
			[]string{"flush.messages", "min.insync.replicas", "unclean.leader.election.enable"},
			[]string{"flush.messages=", "unclean.leader.election.enable="},
		},
		"retention fixed, but unlimited": {
			faults.Service{Refuses: []string{"retention.ms"}, Reports: map[string]string{"retention.ms": never}},
			[]string{"retention.ms"},
			nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := onService(t, c.service)
			advice := "managed_settings: [" + strings.Join(c.choice, ", ") + "]"
			if err := w.refusal(); err.Unfit() || !strings.Contains(err.Error(), advice) {
				t.Fatalf("want %q: %v", advice, err)
			}
			w.cfg.Managed = c.choice
			if err := commitlog.Init(ctx(t), w.cfg); err != nil {
				t.Fatal(err)
			}
			relies := lists.Map(w.open().Reliances(), func(r commitlog.Reliance) string { return r.Setting + "=" + r.Found })
			if diff := cmp.Diff(c.relies, relies); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestNoChoiceAllowsWhatCannotWork(t *testing.T) {
	for setting, value := range map[string]string{
		"retention.ms":           "7776000000",
		"retention.bytes":        "268435456000",
		"cleanup.policy":         "compact",
		"message.timestamp.type": "CreateTime",
		"max.message.bytes":      "262144",
	} {
		for how, refuses := range map[string][]string{"refused": {setting}, "overridden": nil} {
			t.Run(setting+" "+how, func(t *testing.T) {
				w := onService(t, faults.Service{Refuses: refuses, Reports: map[string]string{setting: value}})
				for _, w.cfg.Managed = range [][]string{nil, {setting}} {
					err := w.refusal()
					if !err.Unfit() || !strings.Contains(err.Error(), setting) || strings.Contains(err.Error(), "managed_settings") {
						t.Errorf("with %v: %v", w.cfg.Managed, err)
					}
				}
				if wrong := names(t, w.tryOpen()); !slices.Contains(wrong, "log:"+setting+"="+value) {
					t.Errorf("Open refuses %v", wrong)
				}
			})
		}
	}
}

func TestNothingRestsOnAKafkaThatTakesAllSettings(t *testing.T) {
	if relies := newWorld(t).open().Reliances(); len(relies) > 0 {
		t.Error(relies)
	}
}

// Readers agree on compressed batches, whatever their configuration, and however their fetches are cut.
func TestReadersAgreeOnCompressedBatches(t *testing.T) {
	for name, codec := range map[string]kgo.CompressionCodec{
		"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := embedded(t, commitlog.BrokerConfig{Memory: true})
			if err := commitlog.Init(ctx(t), w.cfg); err != nil {
				t.Fatal(err)
			}
			w.broker.TakeAnyBatch()
			early := w.start()
			other := w.raw(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(8<<20))
			const rounds = 4 // Together they exceed what may be decompressed at once.
			used := []dsv.Partition{0, 1}
			for _, p := range used {
				for i := range rounds {
					w.put(other, p, &kgo.Record{Value: make([]byte, 900<<10)})
					early.append(p, fmt.Sprint("body ", i))
				}
				w.put(other, p, &kgo.Record{Value: make([]byte, 1<<20)})
			}
			late := w.start(func(c *commitlog.Config) { c.Managed = []string{"compression.type"} })
			for _, p := range used {
				for _, n := range []*node{early, late} {
					n.until("the stop", func() bool { return strings.Contains(n.diverged[p], "offset 8 is compressed") })
				}
				got := late.get(p)
				if diff := cmp.Diff(early.get(p), got); diff != "" || len(got) != 2*rounds {
					t.Fatalf("%d records: %s", len(got), diff)
				}
				if got[6].Body != nil || string(got[7].Body) != "body 3" {
					t.Errorf("the last records: %+v", got[6:])
				}
			}
		})
	}
}
