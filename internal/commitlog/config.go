package commitlog

import (
	"cmp"
	"crypto/tls"
	"errors"
	"log/slog"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/dial"
)

// Control is the pseudo partition of the control topic's only partition. The
// partitions of the log topic are 0..P-1.
const Control = dsv.Partition(0xFFFF)

// MaxBody is the largest record body in bytes.
const MaxBody = 512 << 10

// Config is what a Log needs. The zero value is invalid.
type Config struct {
	Brokers     []string                      // host:port of some brokers
	TLS         func(host string) *tls.Config // settings for a connection to host; nil is plain text
	Dial        dial.Func                     // with TLS it is wrapped
	Login       Login                         // to the brokers; the zero value is none
	Managed     []string                      // topic settings that Init leaves to the service; see SettingNames
	Cluster     string                        // prefix of the topic names
	Generation  int                           // of the topics: 0 is the first
	ClusterID   string                        // bound into every record
	Partitions  int                           // of the log topic
	Keep        time.Duration                 // how long records stay, to which Init fits the segments; 0 leaves them
	Key         dsv.Secret                    // cluster log key, 32 bytes
	Incarnation dsv.Incarnation               // of this process
	Logger      *slog.Logger                  // nil is silent
}

// validate checks c. Mistakes that a user can make are caught earlier, by the node's configuration, which names their
// line.
func (c Config) validate() error {
	if c.ClusterID == "" || len(c.ClusterID) > 256 || c.Key.Len() != 32 || c.Incarnation == (dsv.Incarnation{}) {
		return errors.New("commitlog: a cluster id, a key of 32 bytes and an incarnation are needed")
	}
	return c.validateTopics()
}

// validateTopics checks the fields that Init needs too.
func (c Config) validateTopics() error {
	if len(c.Brokers) == 0 || c.Cluster == "" || c.Partitions < 1 {
		return errors.New("commitlog: brokers, a cluster name and a number of partitions are needed")
	}
	return nil
}

func (c Config) logger() *slog.Logger { return cmp.Or(c.Logger, slog.New(slog.DiscardHandler)) }

func (c Config) logTopic() string     { return c.Cluster + ".log" + c.suffix() }
func (c Config) controlTopic() string { return c.Cluster + ".control" + c.suffix() }

// Topics returns the names of the data topic and the control topic.
func (c Config) Topics() []string { return []string{c.logTopic(), c.controlTopic()} }

func (c Config) suffix() string {
	if c.Generation == 0 {
		return ""
	}
	return "." + strconv.Itoa(c.Generation)
}

// partitionsOf is the number of partitions that one of the two topics must have.
func (c Config) partitionsOf(topic string) int {
	if topic == c.controlTopic() {
		return 1
	}
	return c.Partitions
}

// topic is the Kafka topic and partition of p.
func (c Config) topic(p dsv.Partition) (string, int32, bool) {
	switch {
	case p == Control:
		return c.controlTopic(), 0, true
	case int(p) < c.Partitions:
		return c.logTopic(), int32(p), true
	}
	return "", 0, false
}

// partition is the inverse of topic.
func (c Config) partition(topic string, part int32) (dsv.Partition, bool) {
	switch {
	case topic == c.logTopic() && part >= 0 && int(part) < c.Partitions:
		return dsv.Partition(part), true
	case topic == c.controlTopic() && part == 0:
		return Control, true
	}
	return 0, false
}

// all returns the partitions of the cluster, Control last.
func (c Config) all() []dsv.Partition {
	ps := make([]dsv.Partition, 0, c.Partitions+1)
	for p := range c.Partitions {
		ps = append(ps, dsv.Partition(p))
	}
	return append(ps, Control)
}
