package watchdog

import (
	"slices"
	"testing"
	"time"
)

const (
	soon = 5 * time.Second
	long = time.Hour
)

// dropFollowers is what a leader does when a record waits for followers that cannot reach it.
func (s *site) dropFollowers() {
	s.partitions[0].InSync, s.partitions[0].Eligible = []int32{1}, []int32{2, 3}
}

func TestTheLeadLeavesAFailingBrokerOnce(t *testing.T) {
	for name, fault := range map[string]func(*site){
		"deaf":              func(s *site) { s.cutOff(1, "n1", "n2", "n3", "n4", "n5") },
		"deaf to two nodes": func(s *site) { s.cutOff(1, "n4", "n5") },
		"slow disk":         func(s *site) { s.lag[1] = 3 * time.Second },
		"and one node lies about the others": func(s *site) {
			s.cutOff(1, "n4", "n5")
			s.reached["n3"] = []int32{1}
		},
	} {
		play(t, name, func(s *site) {
			fault(s)
			s.run(soon)
			s.expect("2 leads log")
			s.run(long)
			clear(s.reached)
			clear(s.lag)
			s.run(long)
			s.expect("2 leads log")
			if got := s.partitions[0].Replicas; !slices.Equal(got, []int32{2, 3, 1}) {
				s.t.Errorf("Kafka prefers the brokers in the order %v", got)
			}
		})
	}
	play(t, "with no follower in sync", func(s *site) {
		s.cutOff(1, "n2", "n3")
		s.dropFollowers()
		s.run(soon)
		s.expect("1 restarts", "2 leads log")
		s.run(long)
		s.expect("1 restarts", "2 leads log")
	})
	play(t, "without the first successor's watchdog", func(s *site) {
		s.watchdogs = s.watchdogs[2:]
		s.cutOff(1, "n4", "n5")
		s.run(2 * soon)
		s.expect("3 leads log")
	})
	play(t, "past a successor that fails too", func(s *site) {
		s.cutOff(1, "n4", "n5")
		s.lag[2] = time.Minute
		s.run(long)
		s.expect("3 leads log")
	})
	play(t, "before Kafka returns it", func(s *site) {
		s.partitions[0].Leader = 3
		s.cutOff(1, "n4", "n5")
		s.run(2 * soon)
		s.expect()
		if got := s.partitions[0].Replicas; !slices.Equal(got, []int32{3, 2, 1}) {
			s.t.Errorf("Kafka prefers the brokers in the order %v", got)
		}
	})
}

func TestTheLeadStays(t *testing.T) {
	for name, fault := range map[string]func(*site){
		"one node complains": func(s *site) { s.cutOff(1, "n5") },
		"one node complains, and one is silent": func(s *site) {
			s.cutOff(1, "n5")
			s.reached["n4"] = nil
		},
		"a follower is deaf": func(s *site) { s.cutOff(2, "n1", "n2", "n3", "n4", "n5") },
		"no broker is better": func(s *site) {
			s.cutOff(1, "n1", "n2")
			s.cutOff(2, "n2", "n3")
			s.cutOff(3, "n4", "n5")
		},
		"most nodes are silent": func(s *site) {
			s.cutOff(1, "n4", "n5")
			s.reached["n1"], s.reached["n2"], s.reached["n3"] = nil, nil, nil
		},
		"a restart would be the second broker to go": func(s *site) {
			s.cutOff(1, "n4", "n5")
			s.dropFollowers()
			s.off[3] = true
		},
		"no follower has all records": func(s *site) {
			s.cutOff(1, "n4", "n5")
			s.partitions[0].InSync = []int32{1}
		},
	} {
		play(t, name, func(s *site) {
			fault(s)
			s.run(long)
			s.expect()
		})
	}
	play(t, "the faults are brief", func(s *site) {
		for range 100 {
			s.lag[1] = 2 * time.Second
			s.run(patience)
			s.lag[1] = 0
			s.run(interval)
		}
		s.expect()
	})
}

func TestAWanderingFaultMovesTheLeadSlowly(t *testing.T) {
	play(t, "always at the leader", func(s *site) {
		for range 10 * rest / interval {
			clear(s.lag)
			s.lag[s.partitions[0].Leader] = time.Minute
			s.run(interval)
		}
		if len(s.deeds) == 0 || len(s.deeds) > 10*len(all) {
			s.t.Errorf("the lead has moved %d times", len(s.deeds))
		}
	})
}
