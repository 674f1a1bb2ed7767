package state

import (
	"bytes"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
)

// Stores, backups and checkpoints of earlier versions have these keys.
func TestKeysStay(t *testing.T) {
	path, err := dsv.ParsePath("app", "K")
	if err != nil {
		t.Fatal(err)
	}
	const p = 0x0102
	set := dsv.ShareSet{Tx: dsv.TxID{Partition: p, T0: 7}, Op: 3}
	for _, c := range []struct {
		got  []byte
		want string
	}{
		{ShardKey(set), "rs" + string(set.Bytes())},
		{MissingKey(set), "rh" + string(set.Bytes())},
		{StrayKey(set), "ra" + string(set.Bytes())},
		{StagedKey(set.Tx), "rx" + string(set.Tx.Bytes())},
		{DestroyedRange{Partition: p, Path: path}.Key(), "rd\x01\x02app\x00K\x00"},
		{LeaderEpochKey(p), "re\x01\x02"},
		{HoldersConfirmedKey(p), "rk\x01\x02"},
		{NewRankKey(p), "rw\x01\x02"},
		{CheckpointSeenKey(p), "rt\x01\x02"},
		{LeftGenerationKey(1), "rv\x00\x00\x00\x00\x00\x00\x00\x01"},
		{SeedsKey(), "ri"},
		{LocationKey(), "rl"},
		{CopiedSeedsKey(), "ro"},
		{UncheckedKey(), "ru"},
		{FilledKey(), "rf"},
		{MemberKey(), "rm"},
	} {
		if string(c.got) != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

// Nodes of different versions must cut the same rows into the same chunks, or their sums differ.
func TestRowsOfSnapshotsAndBackupsStay(t *testing.T) {
	for _, c := range []struct {
		name string
		got  [][]byte
		want []string
	}{
		{"a partition", snapshotPrefixes(1), []string{"m\x00\x01"}},
		{"the control topic", snapshotPrefixes(commitlog.Control), []string{"d", "m\xff\xff", "rc", "rp", "rq"}},
		{"a backup", backupPrefixes(), []string{"d", "m", "rc", "rn", "rp", "rq", "rs", "ry"}},
	} {
		if !slices.EqualFunc(c.got, c.want, func(got []byte, want string) bool { return bytes.Equal(got, []byte(want)) }) {
			t.Errorf("%s: got %q, want %q", c.name, c.got, c.want)
		}
	}
}
