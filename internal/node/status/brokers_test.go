package status

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
)

func TestBrokersCountForMachinesAndZones(t *testing.T) {
	st := &dsv.Status{
		Members: []dsv.MemberStatus{
			{Node: "n1", Addr: "m1:8400", Zone: "a"},
			{Node: "n2", Addr: "M2:8400", Zone: "b"},
			{Node: "n3", Addr: "[fd00::3]:8400", Zone: "c"},
			{Node: "n4", Addr: "shared:8400", Zone: "d"},
			{Node: "n5", Addr: "shared:8401", Zone: "e"},
		},
		Keepers: []dsv.KeeperStatus{{Addr: "keeper:8410", Zone: "a"}},
	}
	for _, tt := range []struct {
		name           string
		inSync         string // each as host or host/rack
		off            int
		mustRun, zones string
	}{
		{"all in sync", "m1 m2 fd00::3", 0, "", ""},
		{"one is off", "m2 fd00::3", 1, "n2 n3", "b c"},
		{"one of four is off", "m1 m2 fd00::3", 1, "", ""},
		{"two in one zone", "m1 keeper m2", 0, "", "a"},
		{"a single broker", "m1", 0, "", "a"},
		{"machines of their own", "x y", 1, "", ""},
		{"racks", "x/d m1/other", 1, "n1", "a d"},
		{"all on a machine with several zones", "shared shared", 1, "", ""},
	} {
		set := commitlog.ReplicaSet{OutOfSync: make([]int32, tt.off)}
		for broker := range strings.FieldsSeq(tt.inSync) {
			host, rack, _ := strings.Cut(broker, "/")
			set.InSync = append(set.InSync, commitlog.Replica{Host: host, Rack: rack})
		}
		set.Needed = min(2, set.Size())
		b := newBrokerMap([]commitlog.ReplicaSet{set}, st)
		var mustRun []string
		for _, m := range st.Members {
			if b.neededAt(m.Addr) != "" {
				mustRun = append(mustRun, string(m.Node))
			}
		}
		zones := slices.Sorted(maps.Keys(b.neededZones()))
		if strings.Join(mustRun, " ") != tt.mustRun || strings.Join(zones, " ") != tt.zones {
			t.Errorf("%s: %v must run, and writes need the zones %v", tt.name, mustRun, zones)
		}
	}
}

func TestBrokerDiskLow(t *testing.T) {
	const gib = 1 << 30
	for _, tt := range []struct {
		free, size int64
		low        bool
	}{
		{5 * gib, 20 * gib, false},
		{3 * gib, 20 * gib, true},
		{0, 20 * gib, true},
		{60 << 20, 64 << 20, false},
		{50 * gib, 1000 * gib, false},
		{9 * gib, 1000 * gib, true},
	} {
		f := brokerDiskLow(dsv.BrokerDisk{Broker: 2, Host: "vault2", Free: tt.free, Size: tt.size})
		if (f != nil) != tt.low {
			t.Errorf("%d of %d bytes are free: got %v", tt.free, tt.size, f)
		}
		if f != nil && f.Kind.Severity().State() != dsv.Healthy {
			t.Errorf("%v changes the exit code of status", f)
		}
	}
}
