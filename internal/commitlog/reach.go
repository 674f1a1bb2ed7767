package commitlog

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	reachInterval = time.Second
	reachTimeout  = 2 * time.Second  // It leaves time for a new connection to a distant broker.
	silentAfter   = 2                // A broker is silent once it has missed this many checks in a row.
	slowFor       = 15 * time.Second // A broker counts as slow for this long after a late response.
)

// BrokerContact is what this process knows of one broker of a replicated log.
type BrokerContact struct {
	ID      int32
	Addr    string // as host:port, or "" if it is not known
	Leads   bool   // It leads some partition.
	Silence Cause  // why it does not respond, or NoOutage if it does or is only Slow
	Slow    bool   // It takes connections, but has lately not responded in time. So the network is not at fault.
}

// Contacts returns the brokers that have the log, ordered by id. It returns none if the log is not replicated, or if
// Kafka refuses the login, which says nothing about any one broker. The caller must not change the result.
func (l *Log) Contacts() []BrokerContact {
	if l.health.loginRefused.Load() {
		return nil
	}
	contacts, _ := l.contacts.Load().([]BrokerContact)
	return contacts
}

// watchContacts keeps Contacts up to date, until Close. Reads and writes go only to leaders, so nothing else would
// notice a follower that cannot be reached, which Kafka may elect next.
func (l *Log) watchContacts(sets []ReplicaSet) {
	misses := map[int32]int{}
	lastLate := map[int32]time.Time{}
	for sleep.For(l.lifetime, reachInterval) {
		if latest := l.Replicas(); len(latest) > 0 {
			sets = latest
		}
		ids := brokerIDs(sets)
		contacts := l.health.contactsOf(ids, l.cfg.Brokers)
		responds, late := make([]bool, len(ids)), make([]bool, len(ids))
		lists.Parallel(ids, func(i int, id int32) {
			began := time.Now()
			responds[i] = l.reaches(id)
			late[i] = !responds[i] && time.Since(began) >= reachTimeout && l.connects(contacts[i].Addr)
		})
		for i, id := range ids {
			misses[id]++
			if responds[i] || late[i] {
				misses[id] = 0
			}
			if late[i] {
				lastLate[id] = time.Now()
			}
			contacts[i].Slow = time.Since(lastLate[id]) < slowFor
			if misses[id] >= silentAfter {
				contacts[i].Silence = l.health.silenceOf(contacts[i].Addr)
			}
		}
		l.contacts.Store(contacts)
	}
}

// brokerIDs returns the ids of all replicas, sorted.
func brokerIDs(sets []ReplicaSet) []int32 {
	var ids []int32
	for _, set := range sets {
		ids = append(ids, set.OutOfSync...)
		for _, replica := range set.InSync {
			ids = append(ids, replica.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// reaches reports whether a broker has responded lately, or does so now.
func (l *Log) reaches(id int32) bool {
	if l.health.respondedWithin(id, reachTimeout) {
		return true
	}
	ctx, cancel := context.WithTimeout(l.lifetime, reachTimeout)
	defer cancel()
	_, err := l.cl.Broker(int(id)).Request(ctx, kmsg.NewPtrApiVersionsRequest())
	return err == nil || l.health.respondedWithin(id, reachTimeout)
}

// connects reports whether a broker takes a new connection. It does so even while its requests wait for the disk.
func (l *Log) connects(addr string) bool {
	ctx, cancel := context.WithTimeout(l.lifetime, reachTimeout)
	defer cancel()
	conn, err := l.breaker.connect(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

func (h *health) respondedWithin(id int32, limit time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.lastResponse[id]) < limit
}

// silenceOf returns why the broker at an address does not respond.
func (h *health) silenceOf(addr string) Cause {
	if cause, failed := h.dialed.Load(addr); failed {
		return cause.(Cause)
	}
	return BrokerUnresponsive
}

// contactsOf returns the address and the role of each broker. Kafka does not tell the address of a broker that is off.
// If only one broker lacks an address, and only one of the configured ones is left over, the two belong together.
func (h *health) contactsOf(ids []int32, configured []string) []BrokerContact {
	h.mu.Lock()
	defer h.mu.Unlock()
	known := slices.Collect(maps.Values(h.addrs))
	leftOver := slices.DeleteFunc(slices.Clone(configured), func(addr string) bool { return slices.Contains(known, addr) })
	nameless := lists.Count(ids, func(id int32) bool { return h.addrs[id] == "" })
	leaders := map[int32]bool{}
	for _, lead := range h.leaders {
		leaders[lead.broker] = true
	}
	return lists.Map(ids, func(id int32) BrokerContact {
		contact := BrokerContact{ID: id, Addr: h.addrs[id], Leads: leaders[id]}
		if contact.Addr == "" && nameless == 1 && len(leftOver) == 1 {
			contact.Addr = leftOver[0]
		}
		return contact
	})
}
