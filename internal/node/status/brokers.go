package status

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// brokerMap relates the brokers of the log to the machines and zones of the cluster. Machines are compared by the host
// names in their addresses.
type brokerMap struct {
	sets  []commitlog.ReplicaSet
	zones map[string]string // by host; "" if its nodes and keepers are not all in one zone
}

func newBrokerMap(sets []commitlog.ReplicaSet, st *dsv.Status) brokerMap {
	b := brokerMap{sets: sets, zones: map[string]string{}}
	addHost := func(addr, zone string) {
		host := hostOf(addr)
		if other, known := b.zones[host]; known && other != zone {
			zone = ""
		}
		b.zones[host] = zone
	}
	for _, m := range st.Members {
		addHost(m.Addr, m.Zone)
	}
	for _, k := range st.Keepers {
		addHost(k.Addr, k.Zone)
	}
	return b
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return strings.ToLower(host)
}

// zoneOf returns the zone of a broker's machine, or else its rack.
func (b brokerMap) zoneOf(r commitlog.Replica) string {
	if zone := b.zones[strings.ToLower(r.Host)]; zone != "" {
		return zone
	}
	return r.Rack
}

// neededZones returns the zones without whose brokers the log would take no writes.
func (b brokerMap) neededZones() map[string]bool {
	needed := map[string]bool{}
	for _, set := range b.sets {
		lost := map[string]int{}
		for _, r := range set.InSync {
			zone := b.zoneOf(r)
			lost[zone]++
			if zone != "" && len(set.InSync)-lost[zone] < set.Needed {
				needed[zone] = true
			}
		}
	}
	return needed
}

// neededAt returns why the machine of an address must run until other brokers are in sync again, or "". A machine that
// the log always needs, such as that of its only broker, does not count: its node could never be stopped.
func (b brokerMap) neededAt(addr string) string {
	isThere := func(r commitlog.Replica) bool { return strings.EqualFold(r.Host, hostOf(addr)) }
	for _, set := range b.sets {
		lost := lists.Count(set.InSync, isThere)
		neededNow := lost > 0 && len(set.InSync)-lost < set.Needed
		neededAlways := set.Size()-lost < set.Needed
		if neededNow && !neededAlways {
			return fmt.Sprintf("%s runs Kafka broker %d, which writes need until the brokers with the ids %v answer and are in sync",
				hostOf(addr), set.InSync[slices.IndexFunc(set.InSync, isThere)].ID, set.OutOfSync)
		}
	}
	return ""
}

// maxBrokerReserve caps the free space below which a broker's disk is low, since a fifth of a large disk is plenty.
const maxBrokerReserve = 10 << 30

// brokerDiskLow returns the finding about a disk of which less than a fifth is free, or nil.
func brokerDiskLow(d dsv.BrokerDisk) *health.Finding {
	if d.Free >= min(d.Size/5, maxBrokerReserve) {
		return nil
	}
	return health.BrokerDiskLow.Newf("the disk of Kafka broker %d on %s is filling up: %d of %d MiB are free, "+
		"and the broker stops when it is full", d.Broker, d.Host, d.Free>>20, d.Size>>20).
		About(fmt.Sprint("broker ", d.Broker), "")
}

// isFull reports whether a disk had so little room that it may have filled up since. A broker reports it only every half
// minute, and no more once it has stopped.
func isFull(d dsv.BrokerDisk) bool { return d.Free < min(d.Size/20, maxBrokerReserve/10) }

// brokerDiskFull returns the finding about a broker that has stopped with a full disk.
func brokerDiskFull(d dsv.BrokerDisk) *health.Finding {
	return health.BrokerDiskLow.Newf("Kafka broker %d on %s is down, and its disk was full when it last answered: "+
		"%d of %d MiB were free", d.Broker, d.Host, d.Free>>20, d.Size>>20).
		About(fmt.Sprint("broker ", d.Broker), "").
		WithNext("Free space on that disk or enlarge it, but do not delete any of Kafka's files. " +
			"A broker of dsv-kafka then starts by itself.")
}
