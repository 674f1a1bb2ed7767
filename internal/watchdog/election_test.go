package watchdog

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
)

// cutPower leaves broker 3 off, and topics without a leader in which brokers 1 and 2 have so many records.
func (s *site) cutPower(topics ...[2]int64) {
	s.off[3] = true
	s.partitions = nil
	s.records = map[string]map[int32]int64{}
	for i, records := range topics {
		name := []string{"log", "control"}[i]
		s.partitions = append(s.partitions, commitlog.Partition{Topic: name, Leader: -1, Replicas: all, Eligible: []int32{3}})
		s.records[name] = map[int32]int64{1: records[0], 2: records[1]}
	}
}

func TestElectionAfterAPowerCut(t *testing.T) {
	play(t, "one broker is behind", func(s *site) {
		s.cutPower([2]int64{5, 9}, [2]int64{2, 2})
		s.run(bootTime)
		s.expect()
		s.run(soon)
		s.expect("1 stands aside", "2 leads log", "2 leads control", "1 restarts")
	})
	play(t, "both are equal", func(s *site) {
		s.cutPower([2]int64{9, 9})
		s.run(long)
		s.expect("2 stands aside", "1 leads log", "2 restarts")
	})
	play(t, "each is ahead in one partition", func(s *site) {
		s.cutPower([2]int64{9, 5}, [2]int64{2, 3})
		s.run(long)
		s.expect("2 stands aside", "1 leads log", "2 restarts", "1 stands aside", "2 leads log", "2 leads control", "1 restarts")
	})
	play(t, "the logs have forked", func(s *site) {
		s.cutPower([2]int64{-5, -9})
		s.run(long)
		s.expect()
	})
}

func TestTheChosenBrokerDiesMidway(t *testing.T) {
	for _, step := range []string{"unregister", "proof", "ask"} {
		play(t, "after "+step, func(s *site) {
			s.cutPower([2]int64{5, 9})
			s.afterStep = func(done string) { s.off[2] = s.off[2] || done == step }
			s.run(long)
			s.expect("1 stands aside")
			s.afterStep = func(string) {}
			s.off[2] = false
			s.run(soon)
			s.expect("1 stands aside", "2 leads log", "1 restarts")
		})
	}
	play(t, "when the other has registered again", func(s *site) {
		s.cutPower([2]int64{5, 9})
		s.afterStep = func(done string) {
			s.aside[1] = s.aside[1] && done != "proof"
			s.off[2] = s.off[2] || done == "ask"
		}
		s.run(time.Minute)
		s.expect("1 stands aside")
	})
}

func TestNoElectionWithAFormattedDisk(t *testing.T) {
	play(t, "of the broker that is behind", func(s *site) {
		s.cutPower([2]int64{0, 9})
		s.formatted[1] = true
		s.run(long)
		s.expect()
	})
	play(t, "of the broker that is ahead", func(s *site) {
		s.cutPower([2]int64{5, 9})
		s.formatted[2] = true
		s.run(asideRest)
		s.expect("1 stands aside", "1 restarts")
	})
	play(t, "until it has the whole log", func(s *site) {
		s.formatted[2], s.formatted[3] = true, true
		s.partitions[0].InSync = []int32{1, 2}
		s.run(soon)
		if s.formatted[2] || !s.formatted[3] {
			s.t.Errorf("these count as formatted: %v", s.formatted)
		}
	})
}

func TestAFormatEndsTheNoteOfADisk(t *testing.T) {
	m := systemdMachine{dataDir: t.TempDir(), stateDir: t.TempDir()}
	for _, id := range []string{"first", "second"} {
		writeFile(t, filepath.Join(m.dataDir, "meta.properties"), "#\nnode.id=1\ndirectory.id="+id+"\n")
		if m.wasInSync() {
			t.Errorf("the %s disk counts as complete from the start", id)
		}
		if err := m.noteInSync(); err != nil || !m.wasInSync() {
			t.Errorf("the %s disk is not noted: %v", id, err)
		}
	}
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
