package reference

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// key is that of a row; the package comment of internal/meta lists them.
func (m *Machine) key(kind byte, parts ...[]byte) string {
	return "m" + string(two(int(m.partition))) + string(kind) + string(slices.Concat(parts...))
}

// Rows returns the state as a node must have it in its store, without the head.
func (m *Machine) Rows() map[string][]byte {
	rows := map[string][]byte{}
	add := func(key string, row proto.Message) { rows[key] = marshal(row) }
	if m.config != nil {
		add(m.key('c'), m.configRow)
	}
	if m.joined {
		row := new(metapb.StoresRow)
		for _, node := range slices.Sorted(maps.Keys(m.stores)) {
			row.Stores = append(row.Stores, m.stores[node])
		}
		add(m.key('j'), row)
	}
	if m.checkpoint != nil {
		add(m.key('k'), m.checkpoint)
	}
	for id, outcome := range m.outcomes {
		add(m.key('t', eight(id.T0^math.MinInt64), id.Nonce[:]), outcome)
	}
	for q, id := range m.answers {
		rows[m.key('i', sum(sized([]byte(q.namespace)), sized([]byte(q.caller)), sized([]byte(q.key))))] = id.Bytes()
	}
	for namespace, limits := range m.limits {
		if limits != nil {
			add(m.key('a', []byte(namespace+"\x00")), limits)
		}
	}
	m.addMountRows(rows)
	for caller, name := range m.callers {
		rows[m.key('u', []byte(caller))] = []byte(name)
	}
	for n, s := range m.secrets {
		path := []byte(n.namespace + "\x00" + n.key)
		add(m.key('s', path), &metapb.SecretRow{LastVersion: s.last(), Live: s.live() != 0, BoundaryUs: s.boundary, ChangedOffset: s.changed, DestroyedTo: s.destroyedTo, MovedOffset: s.moved,
			PurgedTo: s.purgedTo, TrimmedTo: s.trimmedTo, ExpiresUs: s.expires(), Limits: s.limits, Labeled: len(s.labels) > 0,
			Revision: s.revision, FirstSetUs: s.firstSet, LastSetUs: s.lastSet, Importing: s.importing, DueUs: s.due(), SyncMark: s.syncMark})
		if s.due() != 0 {
			rows[m.key('d', eight(s.due()^math.MinInt64), sum(path)[:20])] = path
		}
		if s.expires() != 0 {
			rows[m.key('x', []byte(n.namespace+"\x00"), eight(s.expires()^math.MinInt64), []byte(n.key))] = []byte{1}
		}
		if len(s.labels) > 0 {
			row := new(metapb.LabelsRow)
			for _, label := range slices.Sorted(maps.Keys(s.labels)) {
				row.Labels = append(row.Labels, &metapb.Label{Name: label, Value: s.labels[label]})
			}
			add(m.key('l', path), row)
		}
		for i, v := range s.versions {
			number, earlier := append([]byte{0}, eight(int64(i+1))...), v.intervals[:len(v.intervals)-1]
			v.Interval, v.Earlier = v.interval(), uint32(len(earlier))
			add(m.key('v', path, number), v.VersionRow)
			for j, interval := range earlier {
				add(m.key('n', path, number, four(j)), interval)
			}
		}
	}
	return rows
}

// Digest is the sum of the hashes of all rows and of the head, lowest byte first.
func (m *Machine) Digest() (digest [32]byte) {
	if m.partition == commitlog.Control {
		return m.settingsDigest()
	}
	h, rows, configured := m.head, m.Rows(), int64(0)
	if h.Configured {
		configured = 1
	}
	for _, field := range []int64{h.Offset, h.TUs, h.EUs, h.LastAppendUs, int64(h.Applied), int64(h.Void), configured, h.ClearedUs, h.HoldersOffset} {
		rows[m.key('h')] = binary.BigEndian.AppendUint64(rows[m.key('h')], uint64(field))
	}
	for key, value := range rows {
		carry := 0
		for i, b := range sum(two(len(key)), []byte(key), value) {
			carry += int(digest[i]) + int(b)
			digest[i], carry = byte(carry), carry>>8
		}
	}
	return digest
}

func marshal(m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic(err)
	}
	return b
}
