package reference

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Replay applies all records that Kafka has of a partition to a new Machine. If the log is trimmed or was rebuilt,
// it begins with the first complete snapshot in these records, and does not ask who has signed that. It stops at a CONFIG that closes the log.
func (m *Machine) Replay(records []commitlog.Record) error {
	if len(records) > 0 && records[0].Offset > 0 {
		if err := m.begin(records); err != nil {
			return err
		}
		records = records[max(0, m.head.Offset+1-records[0].Offset):]
	}
	for _, r := range records {
		if m.Apply(r); m.config.GetClosed() && !m.early() {
			break
		}
	}
	return nil
}

// begin loads the snapshot that the CONFIG of a new log names, or else one that a CONFIRM names.
func (m *Machine) begin(records []commitlog.Record) error {
	first, chunks, sums := records[0].Offset, map[string]*metapb.Chunk{}, [][]byte(nil)
	for _, record := range records {
		switch r, d := new(metapb.Record), new(metapb.ConfigDocument); {
		case !read(record.Body, r):
		case r.GetChunk() != nil:
			chunks[string(chunkSum(r.GetChunk()))] = r.GetChunk()
		case r.GetConfirm().GetMarkOffset() >= first:
			sums = append(sums, r.GetConfirm().Sum)
		case read(r.GetConfig().GetDocument(), d) && len(d.Starts) > 0 && int64(d.Generation)*dsv.LogPlaces == first:
			sums = append(sums, d.Starts[min(int(m.partition), len(d.Starts)-1)].Sum) // the last is the control topic's
		}
	}
	for _, want := range sums {
		var rows []*metapb.Row
		for chunk := chunks[string(want)]; chunk != nil; chunk = chunks[string(chunk.NextSum)] {
			if rows = append(rows, chunk.Rows...); len(chunk.NextSum) == 0 {
				return m.Load(rows)
			}
		}
	}
	return fmt.Errorf("partition %d begins at %d, and has no whole state", m.partition, first)
}

// Load gives a new Machine the rows of a snapshot, in the order of their keys.
func (m *Machine) Load(rows []*metapb.Row) (err error) {
	var answers []dsv.TxID
	labels := map[string]map[string]string{}
	earlier := map[string][]*metapb.Interval{}
	for _, r := range rows {
		key, ours := bytes.CutPrefix(r.Key, []byte(m.key(0))[:3])
		if !ours {
			m.loadSetting(r, &err)
			continue
		}
		kind, rest := key[0], key[1:]
		switch path := strings.Split(string(rest), "\x00"); kind {
		case 'h':
			m.head = parse[metapb.HeadRow](r.Value, &err)
		case 'c':
			m.configRow = parse[metapb.ConfigRow](r.Value, &err)
			m.config = parse[metapb.ConfigDocument](m.configRow.Document, &err)
		case 'j':
			m.joined = true
			for _, s := range parse[metapb.StoresRow](r.Value, &err).Stores {
				m.stores[s.Node] = s
			}
		case 'k':
			m.checkpoint = parse[metapb.CheckpointRow](r.Value, &err)
		case 'i':
			id, bad := dsv.TxIDFromBytes(r.Value)
			answers, err = append(answers, id), errors.Join(err, bad)
		case 't':
			m.outcomes[dsv.TxID{Partition: m.partition, T0: number(rest) ^ math.MinInt64, Nonce: [16]byte(rest[8:])}] = parse[metapb.TxRow](r.Value, &err)
		case 'n':
			of := string(rest[:len(rest)-4])
			earlier[of] = append(earlier[of], parse[metapb.Interval](r.Value, &err))
		case 's':
			s := parse[metapb.SecretRow](r.Value, &err)
			m.secrets[name{path[0], path[1]}] = &secret{boundary: s.BoundaryUs, changed: s.ChangedOffset, destroyedTo: s.DestroyedTo,
				purgedTo: s.PurgedTo, lastSet: s.LastSetUs, metadata: metadata{labels: labels[string(rest)], limits: s.Limits,
					revision: s.Revision, firstSet: s.FirstSetUs, trimmedTo: s.TrimmedTo, importing: s.Importing},
				moved: s.MovedOffset, syncMark: s.SyncMark}
		case 'o':
			m.loadMountRow(string(rest), r.Value, &err)
		case 'l':
			labels[string(rest)] = metadata{}.labelsAfter(&metapb.MetadataChange{Labels: parse[metapb.LabelsRow](r.Value, &err).Labels})
		case 'a':
			m.limits[path[0]] = parse[metapb.Limits](r.Value, &err)
		case 'u':
			m.callers[string(rest)] = string(r.Value)
		case 'v':
			s, v := m.secret(path[0], path[1]), parse[metapb.VersionRow](r.Value, &err)
			s.versions = append(s.versions, &version{v, append(slices.Clone(earlier[string(rest)]), v.Interval)})
		}
	}
	for _, id := range answers {
		o := m.outcomes[id]
		m.answers[request{o.GetNamespace(), o.GetCaller(), o.GetIdempotencyKey()}] = id
	}
	return err
}

// loadSetting takes a row that only the snapshot of the control topic has.
func (m *Machine) loadSetting(r *metapb.Row, err *error) {
	switch kind, id, _ := strings.Cut(string(r.Key), ":"); kind {
	case "dtoken":
		m.tokens[id] = parse[metapb.Token](r.Value, err)
	case "dremoved-token":
		m.revoked[id] = parse[metapb.Token](r.Value, err)
	case "drole", "dissuer", "dbinding":
		m.items[kind[1:]+":"+id] = parse[metapb.PolicyItem](r.Value, err)
	case "dremoved-item":
		m.deletedItems[id] = true
	case "dlogout":
		m.logouts[id] = parse[metapb.Logout](r.Value, err)
	case "dchange":
		m.changes = append(m.changes, parse[metapb.AccessChange](r.Value, err))
	case "rp":
		m.head.Offset, m.revision = number(r.Value), number(r.Value[8:])
	}
}

func number(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }

// parse reads a message, and adds its fault to err.
func parse[T any, P interface {
	*T
	proto.Message
}](b []byte, err *error) P {
	into := P(new(T))
	*err = errors.Join(*err, proto.Unmarshal(b, into))
	return into
}
