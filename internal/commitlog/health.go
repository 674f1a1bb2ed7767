package commitlog

import (
	"cmp"
	"context"
	"errors"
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
	silentAfter = time.Second            // without an answer a leader is silent
	probeAfter  = 300 * time.Millisecond // without an answer a leader is asked
	probeEvery  = 200 * time.Millisecond
	probePause  = 150 * time.Millisecond // between two probes of one broker
	stoodStill  = 500 * time.Millisecond // a longer gap between probe runs means that this process was paused
	goneAfter   = 5 * time.Second        // a topic is gone; a broker that has just started may not know it yet
)

// health knows when each broker last answered anything, and who leads what. A
// partition is silent when its leader has not answered for a second. While
// somebody reads, a fetch is always under way and an idle leader answers it
// every 250 ms; when nobody does, or the fetch waits for its reader, the probe
// asks. The probe is also what notices a broker's return.
//
// A process that stood still has heard nobody, though the answers are there to
// be read. So silence counts anew from when the probe looks again.
type health struct {
	mu      sync.Mutex
	addrs   map[int32]string    // of the brokers, as host:port
	heard   map[int32]time.Time // the last answer of each
	asked   map[int32]time.Time // the last probe of each
	leads   map[dsv.Partition]leadership
	looked  time.Time // when the probe last did
	resumed time.Time // when it last did after a standstill

	refused atomic.Bool            // an ACL or a topic is missing
	noLogin atomic.Bool            // see OnBrokerConnect
	gone    atomic.Pointer[string] // as Gone
	dialed  sync.Map               // by host:port: the Cause of the last connection, if that failed
	begins  sync.Map               // by partition: int64, as LastBegin
	doubts  chan struct{}          // for guard; it holds one
}

// leadership is the broker that leads a partition, -1 if none is known, and since
// when.
type leadership struct {
	broker int32
	since  time.Time
}

var _ kgo.HookBrokerRead = (*health)(nil)

func (h *health) init() {
	h.addrs, h.heard, h.asked = map[int32]string{}, map[int32]time.Time{}, map[int32]time.Time{}
	h.leads = map[dsv.Partition]leadership{}
	h.doubts = make(chan struct{}, 1)
}

// start notes the leaders that Connect has found; silence counts from here.
func (h *health) start(st *topicState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range st.brokers {
		h.addrs[b.NodeID] = hostPort(b.Host, b.Port)
	}
	for p, leader := range st.leaders {
		h.leads[p] = leadership{leader, time.Now()}
	}
}

// OnBrokerConnect notes why a connection has failed, and whether the last login was refused. It is called by the
// client library.
func (h *health) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	h.noteDial(hostPort(meta.Host, meta.Port), err)
	if err == nil || errors.Is(err, kerr.SaslAuthenticationFailed) {
		h.noLogin.Store(err != nil)
	}
}

// OnBrokerRead notes an answer, unless it is a step of a login while those are refused. It is called by the client library.
func (h *health) OnBrokerRead(meta kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err != nil || meta.NodeID < 0 || h.noLogin.Load() && slices.Contains([]kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}, kmsg.Key(key)) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.heard[meta.NodeID], h.addrs[meta.NodeID] = time.Now(), hostPort(meta.Host, meta.Port)
}

func hostPort(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// silence is how long the leader of p has not answered; before Connect, long enough to be
// silent. Called locked.
func (h *health) silence(p dsv.Partition) time.Duration {
	lead, ok := h.leads[p]
	if !ok {
		return silentAfter
	}
	if time.Since(h.looked) > stoodStill {
		return 0
	}
	return min(time.Since(lead.since), time.Since(h.resumed), time.Since(h.heard[lead.broker]))
}

// look notes that this process runs.
func (h *health) look() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.looked) > stoodStill {
		h.resumed = time.Now()
	}
	h.looked = time.Now()
}

// lead notes the leader of p as the client library now sees it.
func (h *health) lead(p dsv.Partition, broker int32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if old, ok := h.leads[p]; !ok || old.broker != broker {
		h.leads[p] = leadership{broker, time.Now()}
	}
}

// quiet are the leaders that should be asked now; they are noted as being asked.
func (h *health) quiet() []int32 {
	h.mu.Lock()
	defer h.mu.Unlock()
	var ask []int32
	for _, lead := range h.leads {
		if id := lead.broker; id >= 0 && time.Since(h.heard[id]) >= probeAfter && time.Since(h.asked[id]) >= probePause {
			h.asked[id] = time.Now()
			ask = append(ask, id)
		}
	}
	return ask
}

// probe keeps the leaders known and asks those that are quiet, until Close.
func (l *Log) probe() {
	for down := false; sleep.Tick(l.life, probeEvery); {
		l.health.look()
		l.learnLeaders()
		for _, id := range l.health.quiet() {
			l.work.Go(func() { l.ask(id) })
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

// learnLeaders takes over what the client library knows of leaders. Of a topic
// that it neither reads nor writes it knows none; then what Connect found stays.
func (l *Log) learnLeaders() {
	for _, p := range l.cfg.all() {
		topic, part, _ := l.cfg.topic(p)
		if broker, epoch, _ := l.cl.PartitionLeader(topic, part); epoch >= 0 || broker >= 0 {
			l.health.lead(p, broker)
		}
		if _, _, err := l.cl.PartitionLeader(topic, math.MaxInt32); err != nil { // asks about the topic, because no partition has this number
			l.health.doubt()
		}
	}
}

// ask sends one broker the cheapest request there is. The answer is noted by
// OnBrokerRead, in time or late.
func (l *Log) ask(id int32) {
	ctx, cancel := context.WithTimeout(l.life, silentAfter/2)
	defer cancel()
	if addr, silent := l.health.silentAt(id); silent {
		l.breaker.check(addr)
	}
	_, err := l.cl.Broker(int(id)).Request(ctx, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		l.cl.ForceMetadataRefresh() // the leader may be another by now
	}
}

// silentAt returns the address of a broker that has not answered for silentAfter.
func (h *health) silentAt(id int32) (addr string, silent bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	heard, known := h.heard[id]
	return h.addrs[id], known && time.Since(heard) >= silentAfter
}

// doubt has guard look at the topics: Kafka does not take or give records as it should.
func (h *health) doubt() {
	select {
	case h.doubts <- struct{}{}:
	default:
	}
}

// guard waits for a doubt, and asks Kafka about the topics until neither an ACL nor a topic is missing.
// Meanwhile every partition is silent: writes that stop halfway, or that this process cannot read,
// would keep others from reading. An outage begins the time for goneAfter anew. If nothing is missing, the partitions that could not be read on have diverged.
func (l *Log) guard() {
	for {
		select {
		case <-l.life.Done():
			return
		case <-l.health.doubts:
		}
		var suspects map[dsv.Partition]string
		var gone *string // as guard has set it
		for told, since := "", time.Now(); ; {
			l.consumer.mu.Lock()
			suspects = maps.Clone(l.consumer.suspects)
			l.consumer.mu.Unlock()
			lost, anew, err := l.lost()
			if lost == "" && err == nil {
				break
			}
			missing := lost
			if errors.Is(err, ErrRefused) {
				missing = err.Error()
			}
			if missing != "" && missing != told {
				l.health.refused.Store(true)
				since = time.Now()
				l.cfg.logger().Error("the log is away, for something is missing in Kafka", "missing", missing)
			}
			told = missing
			if (anew || lost != "" && time.Since(since) >= goneAfter) && l.health.gone.CompareAndSwap(gone, &lost) {
				gone = &lost
			}
			if gone != nil && anew || l.health.gone.Load() != gone || !sleep.For(l.life, silentAfter) {
				return
			}
		}
		if !l.health.gone.CompareAndSwap(gone, nil) { // Leave came between
			return
		}
		l.cl.ResumeFetchTopics(l.cfg.Topics()...)
		l.health.refused.Store(false)
		if len(suspects) > 0 {
			begins, _ := l.listOffsets(l.life, earliest, l.cfg.all())
			l.consumer.diverge(suspects, begins)
		}
	}
}

// lost asks Kafka which topics it lacks, and pauses their reading. anew tells that another topic has the name of one: the client library never writes there again.
func (l *Log) lost() (topics string, anew bool, err error) {
	ctx, cancel := context.WithTimeout(l.life, requestTimeout)
	defer cancel()
	st, err := inspect(ctx, l.adm, l.cfg)
	if err != nil {
		return "", false, err
	}
	var names []string
	l.consumer.mu.Lock()
	for name, id := range l.ids {
		if now, there := st.ids[name]; !there || now != id {
			names, anew = append(names, name), anew || there
		}
	}
	l.consumer.mu.Unlock()
	slices.Sort(names)
	l.cl.PauseFetchTopics(names...) // else the client library asks for them without a pause
	return strings.Join(names, ", "), anew, nil
}

// Leave has this process neither read nor write the log again: it is Gone for good.
func (l *Log) Leave() {
	l.health.gone.Store(new(cmp.Or(l.Gone(), l.cfg.controlTopic()+", "+l.cfg.logTopic())))
	l.cl.PauseFetchTopics(l.cfg.Topics()...)
}

// Generation returns the generation of the topics.
func (l *Log) Generation() int { return l.cfg.Generation }

// Gone names the topics that were closed, deleted or made anew since they were last read, by this process or by
// the process that saved the cursors for Start; "" if there are none. Every partition is Silent then, and none diverges.
// It changes back only if Kafka has merely hidden the topics, and Leave was not called.
func (l *Log) Gone() string {
	return *cmp.Or(l.health.gone.Load(), new(""))
}

// Silent reports whether the leader of p has answered no request for a second, Kafka refuses
// this process, or the log is Gone. It turns false by itself within a second of the first
// answer. It counts from Connect, from a change of leader, and from the end of a standstill of
// this process. Before Connect every partition is silent, and so is one that is Suspended.
func (l *Log) Silent(p dsv.Partition) bool { return l.health.silent(p) || l.Suspended(p) }

func (h *health) silent(p dsv.Partition) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.refused.Load() || h.gone.Load() != nil || h.silence(p) >= silentAfter
}
