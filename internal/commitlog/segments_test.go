package commitlog_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/commitlog"
)

func TestInitFitsTheSegmentsToTheRetention(t *testing.T) {
	w := newWorld(t)
	cfg := w.cfg
	cfg.Keep = 7 * time.Hour
	if err := commitlog.Init(ctx(t), cfg); err != nil {
		t.Fatal(err)
	}
	isAnHour := func(c kadm.Config) bool { return c.Key == "segment.ms" && c.MaybeValue() == "3600000" }
	eventually(t, "a segment lasts an hour", time.Minute, func() bool {
		topics, err := w.admin().DescribeTopicConfigs(ctx(t), cfg.Topics()[0])
		return err == nil && slices.ContainsFunc(topics[0].Configs, isAnHour)
	})
}

func TestATrimFreesTheDiskOfTheEmbeddedBroker(t *testing.T) {
	const records, size = 20, 500_000
	dir := t.TempDir()
	w := embedded(t, commitlog.BrokerConfig{DataDir: dir})
	if err := commitlog.Init(ctx(t), w.cfg); err != nil {
		t.Fatal(err)
	}
	a := w.start()
	for range records {
		a.append(0, strings.Repeat("x", size))
	}
	if err := a.Trim(ctx(t), 0, records-1); err != nil {
		t.Fatal(err)
	}
	partitions, _ := filepath.Glob(filepath.Join(dir, "*", "*"))
	var used int64
	for _, partition := range partitions {
		used += disk.Used(partition)
	}
	if used < size || used > records*size/2 {
		t.Errorf("one record is left, and the broker uses %d bytes", used)
	}
}
