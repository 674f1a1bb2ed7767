package node

import (
	"testing"

	"github.com/dsvault/dsv/internal/config"
)

func TestAFileMayComeToNameTheLearnedPartitions(t *testing.T) {
	started := config.Default()
	started.PartitionsUnset = true
	w := &fileWatcher{partitions: newPartitionCount(started)}
	w.partitions.known.Store(1)
	for named, want := range map[int]bool{1: true, 12: false} {
		file := config.Default()
		file.Log.Partitions = named
		if got := w.sameFixedSettings(file, started); got != want {
			t.Errorf("a file with %d partitions passes: %v", named, got)
		}
	}
}
