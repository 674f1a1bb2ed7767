package commitlog

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	unresponsiveAfter = time.Second            // a leader that has not responded for this long is unresponsive
	probeAfter        = 300 * time.Millisecond // a leader that has not responded for this long is pinged
	probeEvery        = 200 * time.Millisecond
	minPingInterval   = 150 * time.Millisecond // between two pings of one broker
	pauseThreshold    = 500 * time.Millisecond // a longer gap between probe runs means that this process was paused
	goneAfter         = 5 * time.Second        // a topic that is missing for this long is gone; a broker that has just started may not know it yet
)

// health tracks when each broker last responded, and which broker leads each partition. A partition is unresponsive
// when its leader has not responded for a second. While the log is being read, a fetch is always in flight, and an idle
// leader responds to it every 250 ms. When nobody reads, or a fetch waits for its reader, the probe pings the leader
// instead. The probe also notices when a broker returns.
//
// A process that was paused has received nothing, though responses may be waiting to be read. So after a pause, the
// time without a response counts from when the probe runs again.
type health struct {
	mu           sync.Mutex
	addrs        map[int32]string    // of the brokers, as host:port
	lastResponse map[int32]time.Time // of each broker
	lastPing     map[int32]time.Time // of each broker
	leaders      map[dsv.Partition]leadership
	lastProbe    time.Time // when the probe last ran
	resumed      time.Time // when it last ran after a pause of this process

	refused       atomic.Bool            // an ACL or a topic is missing
	loginRefused  atomic.Bool            // see OnBrokerConnect
	gone          atomic.Pointer[string] // see GoneTopics
	dialed        sync.Map               // by host:port: the Cause of the last connection, if that failed
	begins        sync.Map               // by partition: int64, as LastBegin
	checkRequests chan struct{}          // wakes watchTopics; it buffers one request
}

// noLeader stands for the leader of a partition that has none, as in Kafka's metadata. It never responds.
const noLeader = -1

// leadership is the broker that leads a partition, or noLeader, and since when.
type leadership struct {
	broker int32
	since  time.Time
}

var _ kgo.HookBrokerRead = (*health)(nil)

func (h *health) init() {
	h.addrs, h.lastResponse, h.lastPing = map[int32]string{}, map[int32]time.Time{}, map[int32]time.Time{}
	h.leaders = map[dsv.Partition]leadership{}
	h.checkRequests = make(chan struct{}, 1)
}

// start records the leaders that Connect has found. Their time without a response counts from now.
func (h *health) start(st *topicState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range st.brokers {
		h.addrs[b.NodeID] = hostPort(b.Host, b.Port)
	}
	for p, leader := range st.leaders {
		h.leaders[p] = leadership{leader, time.Now()}
	}
}

// OnBrokerConnect notes why a connection has failed, and whether the last login was refused. It is called by the
// client library.
func (h *health) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	h.noteDial(hostPort(meta.Host, meta.Port), err)
	if err == nil || errors.Is(err, kerr.SaslAuthenticationFailed) {
		h.loginRefused.Store(err != nil)
	}
}

// OnBrokerRead records a response, unless it is a step of a login while logins are refused. It is called by the client
// library.
func (h *health) OnBrokerRead(meta kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err != nil || meta.NodeID < 0 || h.loginRefused.Load() && slices.Contains([]kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}, kmsg.Key(key)) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lastResponse[meta.NodeID], h.addrs[meta.NodeID] = time.Now(), hostPort(meta.Host, meta.Port)
}

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// sinceResponse returns how long the leader of p has not responded. Before Connect, that is long enough to be
// unresponsive. The caller must hold h.mu.
func (h *health) sinceResponse(p dsv.Partition) time.Duration {
	lead, ok := h.leaders[p]
	if !ok {
		return unresponsiveAfter
	}
	if time.Since(h.lastProbe) > pauseThreshold {
		return 0
	}
	return min(time.Since(lead.since), time.Since(h.resumed), time.Since(h.lastResponse[lead.broker]))
}

// noteRunning records that this process is running, and detects whether it was paused.
func (h *health) noteRunning() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.lastProbe) > pauseThreshold {
		h.resumed = time.Now()
	}
	h.lastProbe = time.Now()
}

// setLeader records the leader of p as the client library now sees it.
func (h *health) setLeader(p dsv.Partition, broker int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if old, ok := h.leaders[p]; !ok || old.broker != broker {
		h.leaders[p] = leadership{broker, time.Now()}
	}
}

// dueForPing returns the leaders that should be pinged now, and records them as pinged.
func (h *health) dueForPing() []int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	var due []int32
	for _, lead := range h.leaders {
		if id := lead.broker; id >= 0 && time.Since(h.lastResponse[id]) >= probeAfter && time.Since(h.lastPing[id]) >= minPingInterval {
			h.lastPing[id] = time.Now()
			due = append(due, id)
		}
	}
	return due
}

// probe tracks the leaders and pings those that have not responded lately, until Close.
func (l *Log) probe() {
	for down := false; sleep.UntilTick(l.lifetime, probeEvery); {
		l.health.noteRunning()
		l.refreshLeaders()
		for _, id := range l.health.dueForPing() {
			l.work.Go(func() { l.ping(id) })
		}
		if l.Down() == down {
			continue
		}
		if down = !down; down {
			l.cfg.logger().Warn("the log does not answer or takes no records: writes are refused until it does", "brokers", l.cfg.Brokers)
		} else {
			l.cfg.logger().Info("the log answers again")
		}
	}
}

// refreshLeaders copies what the client library knows about leaders. The library knows none for a topic that it neither
// reads nor writes, and then those that Connect or lookUpLeaders found stay.
func (l *Log) refreshLeaders() {
	for _, p := range l.cfg.all() {
		if broker, tracked := l.trackedLeader(p); tracked {
			l.health.setLeader(p, broker)
		}
		topic, _, _ := l.cfg.topic(p)
		if _, _, err := l.cl.PartitionLeader(topic, math.MaxInt32); err != nil { // asks about the topic, because no partition has this number
			l.health.requestCheck()
		}
	}
}

// trackedLeader returns the leader of p as the client library knows it, and whether the library tracks p at all.
func (l *Log) trackedLeader(p dsv.Partition) (broker int32, tracked bool) {
	topic, part, _ := l.cfg.topic(p)
	broker, epoch, err := l.cl.PartitionLeader(topic, part)
	return currentLeader(broker, err), broker >= 0 || epoch >= 0
}

// currentLeader returns noLeader if err says that a partition has none. Its former leader may well respond, because a
// broker that is back from a crash leads nothing until it is in sync again.
func currentLeader(broker int32, err error) int32 {
	if errors.Is(err, kerr.LeaderNotAvailable) {
		return noLeader
	}
	return broker
}

// lookUpLeaders asks Kafka for the leaders of partitions that are not being read yet. Nothing else would notice that
// these have changed.
func (l *Log) lookUpLeaders(unread iter.Seq[dsv.Partition]) {
	l.cl.ForceMetadataRefresh()
	ctx, cancel := context.WithTimeout(l.lifetime, requestTimeout)
	defer cancel()
	metadata, err := l.adm.Metadata(ctx, l.cfg.Topics()...)
	if err != nil {
		return
	}
	for p := range unread {
		topic, part, _ := l.cfg.topic(p)
		found, listed := metadata.Topics[topic].Partitions[part]
		if _, tracked := l.trackedLeader(p); listed && !tracked {
			l.health.setLeader(p, currentLeader(found.Leader, found.Err))
		}
	}
}

// ping sends one broker the cheapest request there is. OnBrokerRead records the response, even a late one.
func (l *Log) ping(id int32) {
	ctx, cancel := context.WithTimeout(l.lifetime, unresponsiveAfter/2)
	defer cancel()
	if addr, unresponsive := l.health.unresponsiveAddr(id); unresponsive {
		l.breaker.check(addr)
	}
	_, err := l.cl.Broker(int(id)).Request(ctx, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		l.cl.ForceMetadataRefresh() // the leader may be another by now
	}
}

// unresponsiveAddr returns the address of a broker, and whether it has not responded for unresponsiveAfter.
func (h *health) unresponsiveAddr(id int32) (addr string, unresponsive bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	lastResponse, known := h.lastResponse[id]
	return h.addrs[id], known && time.Since(lastResponse) >= unresponsiveAfter
}

// requestCheck has watchTopics check the topics, because Kafka does not accept or deliver records as it should.
func (h *health) requestCheck() {
	select {
	case h.checkRequests <- struct{}{}:
	default:
	}
}

// watchTopics waits for requestCheck, and then queries Kafka about the topics until neither an ACL nor a topic is
// missing. While one is missing, every partition is unresponsive, because writes that stop halfway, or that this
// process cannot read, would keep others from reading. An outage restarts the time for goneAfter. Once nothing is
// missing, the partitions that could not be read further count as diverged.
func (l *Log) watchTopics() {
	for {
		select {
		case <-l.lifetime.Done():
			return
		case <-l.health.checkRequests:
		}
		var suspects map[dsv.Partition]string
		var gone *string // as this goroutine has set it
		for lastMissing, since := "", time.Now(); ; {
			l.consumer.mu.Lock()
			suspects = maps.Clone(l.consumer.suspects)
			l.consumer.mu.Unlock()
			lost, recreated, err := l.missingTopics()
			if lost == "" && err == nil {
				break
			}
			missing := lost
			if errors.Is(err, ErrRefused) {
				missing = err.Error()
			}
			if missing != "" && missing != lastMissing {
				l.health.refused.Store(true)
				since = time.Now()
				l.cfg.logger().Error("the log is unavailable, because something is missing in Kafka", "missing", missing)
			}
			lastMissing = missing
			if (recreated || lost != "" && time.Since(since) >= goneAfter) && l.health.gone.CompareAndSwap(gone, &lost) {
				gone = &lost
			}
			if gone != nil && recreated || l.health.gone.Load() != gone || !sleep.For(l.lifetime, unresponsiveAfter) {
				return
			}
		}
		if !l.health.gone.CompareAndSwap(gone, nil) { // Leave was called meanwhile
			return
		}
		l.cl.ResumeFetchTopics(l.cfg.Topics()...)
		l.health.refused.Store(false)
		if len(suspects) > 0 {
			begins, _ := l.listOffsets(l.lifetime, earliest, l.cfg.all())
			l.consumer.diverge(suspects, begins)
		}
	}
}

// missingTopics asks Kafka which topics it lacks, and pauses reading them. recreated means that another topic has the
// name of one of them, and the client library will never write to it.
func (l *Log) missingTopics() (topics string, recreated bool, err error) {
	ctx, cancel := context.WithTimeout(l.lifetime, requestTimeout)
	defer cancel()
	st, err := inspect(ctx, l.adm, l.cfg)
	if err != nil {
		return "", false, err
	}
	var names []string
	l.consumer.mu.Lock()
	for name, id := range l.ids {
		if now, there := st.ids[name]; !there || now != id {
			names, recreated = append(names, name), recreated || there
		}
	}
	l.consumer.mu.Unlock()
	slices.Sort(names)
	l.cl.PauseFetchTopics(names...) // otherwise the client library requests them in a tight loop
	return strings.Join(names, ", "), recreated, nil
}

// Leave stops this process from ever reading or writing the log again. GoneTopics reports the topics from then on.
func (l *Log) Leave() {
	l.health.gone.Store(new(cmp.Or(l.GoneTopics(), l.cfg.controlTopic()+", "+l.cfg.logTopic())))
	l.cl.PauseFetchTopics(l.cfg.Topics()...)
}

// Generation returns the generation of the topics.
func (l *Log) Generation() int { return l.cfg.Generation }

// GoneTopics names the topics that were closed, deleted or recreated since they were last read, by this process or by
// the one that saved the cursors for Start. It returns "" if there are none. While there are, every partition is
// Unresponsive, and none diverges. The result changes back to "" only if Kafka has merely hidden the topics, and Leave
// was not called.
func (l *Log) GoneTopics() string {
	return *cmp.Or(l.health.gone.Load(), new(""))
}

// Unresponsive reports whether p has had no leader or no response from it for a second, Kafka refuses this process, or
// there are GoneTopics. It turns false by itself within a second of the first response. The second counts from Connect,
// from a change of leader, and from the end of a pause of this process. Before Connect every partition is unresponsive,
// and so is one that is Suspended.
func (l *Log) Unresponsive(p dsv.Partition) bool { return l.health.unresponsive(p) || l.Suspended(p) }

func (h *health) unresponsive(p dsv.Partition) bool {
	return h.refused.Load() || h.gone.Load() != nil || h.silentFor(p, unresponsiveAfter)
}

// silentFor reports whether the leader of p has not responded for at least the given time.
func (h *health) silentFor(p dsv.Partition, limit time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.sinceResponse(p) >= limit
}
