package commitlog

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Fields of a record batch, as on the wire.
const (
	batchLength   = 8 // int32: what follows it
	batchBegin    = 12
	batchCRC      = 17 // over all from batchAttrs on
	batchAttrs    = 21 // int16
	batchFirstTS  = 27 // int64
	batchMaxTS    = 35 // int64
	batchHeader   = 61
	appendTime    = 1 << 3 // attribute: timestamps are append times
	transactional = 1 << 4 // attribute
)

const (
	maxRequest    = 32 << 20 // bytes of one request
	requestHeader = 4 + 2 + 2 + 4

	maxUnauthenticated = 256 // connections without a request yet
	acceptBackoff      = 100 * time.Millisecond
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// stamp makes the broker set the timestamps of every batch, in the order in which it appends them. The fault never
// fails a request. It is just kfake's way to run a hook on the goroutine that appends.
func (b *Broker) stamp() {
	b.cluster.Fault(kfake.Fault{
		Keys: []kmsg.Key{kmsg.Produce}, TopLevel: true, Count: -1,
		When: func(req kmsg.Request) bool {
			now := b.cfg.Now()
			for i, topic := range req.(*kmsg.ProduceRequest).Topics {
				req.(*kmsg.ProduceRequest).Topics[i].Topic = cmp.Or(topic.Topic, "?"+string(topic.TopicID[:])) // kfake panics on two unknown topics without names
				for _, p := range topic.Partitions {
					stampBatch(p.Records, now)
				}
			}
			return false
		},
	})
}

func stampBatch(r []byte, t time.Time) {
	if len(r) < batchHeader || binary.BigEndian.Uint32(r[batchCRC:]) != crc32.Checksum(r[batchAttrs:], castagnoli) {
		return // the batch is damaged: kfake refuses it, and a new CRC must not hide that
	}
	binary.BigEndian.PutUint64(r[batchFirstTS:], uint64(t.UnixMilli()))
	binary.BigEndian.PutUint64(r[batchMaxTS:], uint64(t.UnixMilli()))
	r[batchAttrs+1] &^= appendTime // kfake would set times of its own and break the CRC
	signBatch(r)
	if !readable(r) {
		r[batchCRC] ^= 1 // kfake refuses it then
	}
}

// readable reports whether a batch is not compressed and has the records that it announces. Apache Kafka checks that
// and kfake does not. Any other batch would stop the partition on all nodes.
func readable(r []byte) bool {
	var batch kmsg.RecordBatch
	if batch.ReadFrom(r) != nil || batch.Attributes&^transactional != 0 || batch.NumRecords < 1 || batch.LastOffsetDelta != batch.NumRecords-1 {
		return false
	}
	rest := batch.Records
	for i := range batch.NumRecords {
		var rec kmsg.Record
		size, n := binary.Varint(rest)
		if n <= 0 || size < 0 || size > int64(len(rest)-n) || rec.ReadFrom(rest[:n+int(size)]) != nil || rec.OffsetDelta != i {
			return false
		}
		rest = rest[n+int(size):]
	}
	return len(rest) == 0
}

func signBatch(r []byte) {
	binary.BigEndian.PutUint32(r[batchCRC:], crc32.Checksum(r[batchAttrs:], castagnoli))
}

// markBatches marks all whole batches in r as having append times.
func markBatches(r []byte) {
	for len(r) >= batchHeader {
		n := batchBegin + int(binary.BigEndian.Uint32(r[batchLength:]))
		if n < batchHeader || n > len(r) {
			return
		}
		r[batchAttrs+1] |= appendTime
		signBatch(r[:n])
		r = r[n:]
	}
}

// brokerListener wraps the connections that kfake accepts.
type brokerListener struct {
	net.Listener
	broker *Broker
}

// Accept returns an error only when the listener is closed: kfake never listens again then.
func (l *brokerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	for err != nil {
		if errors.Is(err, net.ErrClosed) {
			return nil, err
		}
		time.Sleep(acceptBackoff) // out of file descriptors and the like
		conn, err = l.Listener.Accept()
	}
	wire := limit.Meter(conn, limit.HandshakeBytes)
	l.broker.unauthenticated.AddByHost(conn, maxUnauthenticated)
	c := &brokerConn{Conn: wire, wire: wire, broker: l.broker, number: l.broker.accepted.Add(1)}
	if conf := l.broker.cfg.TLS; conf != nil {
		c.secure = tls.Server(wire, conf)
		c.Conn = withRecheck(c.secure, conf)
	}
	c.in = bufio.NewReaderSize(c.Conn, 16<<10)
	l.broker.conns.Store(c.number, c)
	return c, nil
}

// Addr returns the address that is advertised to clients.
func (l *brokerListener) Addr() net.Addr {
	if addr := l.broker.cfg.Advertise; addr != "" {
		return advertised(addr)
	}
	return l.Listener.Addr()
}

// brokerConn sits between a client and kfake. It refuses requests that would crash kfake (those of an unknown kind or
// an excessive size) and those that the client may not make. It also remembers which requests are fetches, and marks
// the batches in their responses as having append times.
type brokerConn struct {
	net.Conn
	wire         *limit.Metered // below TLS
	secure       *tls.Conn      // nil without TLS
	firstRequest sync.Once      // removes the connection from Broker.unauthenticated at its first request
	broker       *Broker
	number       uint64
	in           *bufio.Reader
	left         int      // bytes of the request being read
	fetches      sync.Map // the version (int16) of each pending fetch, by correlation id
	produce      atomic.Pointer[pendingProduce]
}

var errRequest = errors.New("commitlog: not a Kafka request")

// topicAdminRequests are the requests with which topics can be lost. DeleteRecords is not among them, because nodes
// delete old records themselves.
var topicAdminRequests = []kmsg.Key{kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs, kmsg.CreatePartitions}

func (c *brokerConn) Read(b []byte) (int, error) {
	if c.left == 0 {
		if err := c.next(); err != nil {
			_ = c.Close()
			return 0, err
		}
	}
	n, err := c.in.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

// next checks the header of the next request.
func (c *brokerConn) next() error {
	head, err := c.in.Peek(requestHeader)
	if err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(head)
	key, version := int16(binary.BigEndian.Uint16(head[4:])), int16(binary.BigEndian.Uint16(head[6:]))
	may := c.broker.cfg.Manages
	forbidden := slices.Contains(topicAdminRequests, kmsg.Key(key)) && c.secure != nil && may != nil && !may(new(c.secure.ConnectionState()))
	if size < requestHeader-4 || size > maxRequest || kmsg.RequestForKey(key) == nil || forbidden {
		c.broker.counters.refused.Add(1)
		return errRequest
	}
	c.countRequest(kmsg.Key(key), binary.BigEndian.Uint32(head[8:]))
	if kmsg.Key(key) == kmsg.Fetch {
		c.fetches.Store(binary.BigEndian.Uint32(head[8:]), version)
	}
	c.left = 4 + int(size)
	c.firstRequest.Do(func() { c.broker.unauthenticated.Remove(c.wire.Conn); c.wire.Allow(math.MaxInt64) })
	return nil
}

// Write must get one complete response, which is how kfake writes.
func (c *brokerConn) Write(b []byte) (int, error) {
	if len(b) >= 8 {
		c.countResponse(binary.BigEndian.Uint32(b[4:]))
		version, ok := c.fetches.LoadAndDelete(binary.BigEndian.Uint32(b[4:]))
		if ok {
			markFetch(b[8:], version.(int16))
		}
	}
	return c.Conn.Write(b)
}

// markFetch marks the batches in the response to a fetch, in place.
func markFetch(b []byte, version int16) {
	resp := kmsg.NewPtrFetchResponse()
	resp.SetVersion(version)
	if resp.IsFlexible() {
		if len(b) == 0 {
			return
		}
		b = b[1:] // an empty section of tags ends the header
	}
	if resp.ReadFrom(b) != nil {
		return
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			markBatches(p.RecordBatches) // a part of b
		}
	}
}

func (c *brokerConn) Close() error {
	c.broker.conns.Delete(c.number)
	c.broker.unauthenticated.Remove(c.wire.Conn)
	return c.Conn.Close()
}
