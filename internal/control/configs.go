package control

import (
	"encoding/binary"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// ConfigsPrefix is the key prefix of the CONFIGs that have counted, by epoch (8 bytes): with them
// a node without a state can check the newest one.
var ConfigsPrefix = []byte{'r', 'c'}

// SeenConfigsPrefix has the same for the other partitions, since the control topic can lose a CONFIG that
// counts there. These rows belong to no state, but to a backup.
var SeenConfigsPrefix = []byte{'r', 'n'}

func ConfigKey(prefix []byte, epoch uint64) []byte {
	return binary.BigEndian.AppendUint64(prefix, epoch)
}

// KeepConfig stores a CONFIG of the control topic if it counts, and notes that in sum and out.
func KeepConfig(tx store.Txn, offset int64, c *metapb.Config, sum *Digest, out *Effect) error {
	eff, err := meta.KeepConfig(tx, commitlog.Control, offset, c)
	if err != nil || eff.Config == nil {
		return err
	}
	out.Config = eff.Config
	sum.mix('c', eff.Before.Sum[:])
	sum.mix('c', eff.Config.Sum[:])
	return PutMessage(tx, ConfigKey(ConfigsPrefix, eff.Config.Epoch), c)
}

func PutMessage(tx store.Txn, key []byte, m proto.Message) error {
	row, err := deterministic.Marshal(m)
	if err != nil {
		return err
	}
	return tx.Put(key, row)
}

// Configs returns all CONFIGs that have counted, the first one first: those of the control topic, and
// later ones that only other partitions have. The last log counts as closed only if its control topic is.
func Configs(tx store.Txn) ([]*metapb.Config, error) {
	out, err1 := readConfigs(tx, ConfigsPrefix)
	seen, err2 := readConfigs(tx, SeenConfigsPrefix)
	now, has, err3 := meta.ReadConfig(tx, commitlog.Control)
	count := len(out)
	for _, c := range seen {
		if next, void := meta.Accept(now, c); has && void == "" {
			if out, now = append(out, c), next; !next.Closed {
				count = len(out)
			}
		}
	}
	return out[:count], errors.Join(err1, err2, err3)
}

func readConfigs(tx store.Txn, prefix []byte) (out []*metapb.Config, err error) {
	rows, _, err := tx.Scan(prefix, store.Page{})
	for _, r := range rows {
		c := new(metapb.Config)
		if err := proto.Unmarshal(r.Value, c); err != nil {
			return nil, errRow
		}
		out = append(out, c)
	}
	return out, err
}
