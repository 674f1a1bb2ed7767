package secrecy

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/disk"
)

// loot is what an attacker has who took one node's disk and got its root key out of
// the keepers.
type loot struct {
	node     dsv.NodeID
	storeKey dsv.Secret
	rowKey   dsv.Secret
	rows     []store.Row
}

// rob stops a node, copies its store, opens the copy with the root key, and
// starts the node again.
func (h *house) rob(t *testing.T, i int) *loot {
	t.Helper()
	l := &loot{node: h.NodeID(i)}
	root := h.rootKey(t, i)
	defer root.Wipe()
	l.storeKey, l.rowKey = root.Derive("store"), root.Derive("shard rows")
	if err := h.Node(i).Stop(); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := errors.Join(disk.Copy(filepath.Join(h.DataDir(i), "store"), dir), h.Node(i).Start(), h.WaitReady(t.Context(), i)); err != nil {
		t.Fatal(err)
	}
	s := must[*badger.Store](t)(badger.Open(badger.Options{Dir: dir, EncryptionKey: l.storeKey}))
	defer func() { _ = s.Close() }()
	tx := must[store.Txn](t)(s.Begin(context.Background(), store.ReadOnly))
	defer func() { _ = tx.Abort() }()
	for page := (store.Page{Limit: 256}); ; {
		items, more, err := tx.Scan(nil, page)
		if err != nil {
			t.Fatal(err)
		}
		l.rows = append(l.rows, items...)
		if !more {
			return l
		}
		page.After = items[len(items)-1].Key
	}
}

// rootKey collects a node's root key from the keepers, as the node does.
func (h *house) rootKey(t *testing.T, i int) *keeper.Root {
	t.Helper()
	own := must[*identity.Identity](t)(identity.Load(setup.Identity(h.Layout().Node(h.NodeID(i)))))
	check := must[keeper.Check](t)(keeper.ReadCheck(filepath.Join(h.DataDir(i), "root.check")))
	cfg := keeper.ClientConfig{Keepers: h.Topology().Keepers.Keepers, Cluster: h.clusterID(t), Node: h.NodeID(i), Threshold: 2, TLS: func(k dsv.NodeID) *tls.Config {
		return own.ClientTLS(own.ID().Peer(identity.RoleKeeper, k))
	}}
	c := must[*keeper.Client](t)(keeper.NewClient(cfg))
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	root, _, err := c.Obtain(ctx, keeper.ObtainOptions{Known: &check})
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func (h *house) clusterID(t *testing.T) string {
	t.Helper()
	return must[setup.Topology](t)(setup.LoadTopology(h.Layout().Topology())).Cluster.ID
}

// value of a row, nil where there is none.
func (l *loot) value(key []byte) []byte {
	i, ok := slices.BinarySearchFunc(l.rows, key, func(it store.Row, k []byte) int { return slices.Compare(it.Key, k) })
	if !ok {
		return nil
	}
	return l.rows[i].Value
}

// shard opens the shard that the node holds of a share set.
func (l *loot) shard(set dsv.ShareSet, n int) (shard.Shard, []byte, error) {
	return disk.OpenShard(l.rowKey, l.node, l.pathOf(set), set, n, l.value(set.AppendBinary([]byte("rs"))))
}

// pathOf is the path of a share set as the metadata have it, each name before a
// zero byte.
func (l *loot) pathOf(set dsv.ShareSet) []byte {
	for _, it := range l.rows {
		if len(it.Key) > 12 && it.Key[0] == 'm' && it.Key[3] == 'v' && bytes.Contains(it.Value, set.Bytes()) {
			return it.Key[4 : len(it.Key)-8]
		}
	}
	return nil
}

// versionRow is what the node's metadata say of a version.
func (l *loot) versionRow(p dsv.Path, version uint64) (raw []byte, row *metapb.VersionRow) {
	want := append(append([]byte(p.NS.String()+"\x00"), p.Key.String()...), 0)
	for i := range 8 {
		want = append(want, byte(version>>(56-8*i)))
	}
	for _, it := range l.rows {
		if len(it.Key) > 4 && it.Key[0] == 'm' && it.Key[3] == 'v' && string(it.Key[4:]) == string(want) {
			row = new(metapb.VersionRow)
			if proto.Unmarshal(it.Value, row) == nil {
				return it.Value, row
			}
		}
	}
	return nil, nil
}

// logRecord is one record of the log, opened with the log key.
type logRecord struct {
	body []byte
	*metapb.Record
}

// readLog opens the whole log.
func (h *house) readLog(t *testing.T) []logRecord {
	t.Helper()
	top := must[setup.Topology](t)(setup.LoadTopology(h.Layout().Topology()))
	op := must[*identity.Identity](t)(identity.Load(setup.Identity(h.Layout().Operator())))
	l := must[*commitlog.Log](t)(commitlog.Open(t.Context(), commitlog.Config{Brokers: top.Log.Brokers, TLS: op.BrokerTLS, Cluster: top.Cluster.Name,
		ClusterID: top.Cluster.ID, Partitions: top.Log.Partitions, Key: must[dsv.Secret](t)(identity.ReadKeyFile(h.Layout().LogKey())), Incarnation: dsv.NewIncarnation()}))
	defer func() { _ = l.Close() }()
	var all []logRecord
	for _, r := range must[[]commitlog.Record](t)(disk.ReadLog(t.Context(), l)) {
		if r.Body == nil {
			t.Errorf("record %d of partition %d does not open", r.Offset, r.Partition)
			continue
		}
		rec := meta.Decode(r.Body)
		if rec == nil {
			t.Fatalf("record %d of partition %d cannot be read", r.Offset, r.Partition)
		}
		all = append(all, logRecord{r.Body, rec})
	}
	return all
}
