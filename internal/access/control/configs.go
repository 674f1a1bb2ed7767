package control

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

func configKey(prefix string, epoch uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefix), epoch)
}

// applyConfig stores a CONFIG of the control topic that was appended at a time. It returns nil if the CONFIG is void.
func (s *step) applyConfig(offset, at int64, c *metapb.Config) (*meta.Config, error) {
	eff, err := meta.ApplyControlConfig(s.tx, commitlog.Control, offset, c)
	if err != nil || eff.Config == nil {
		return nil, err
	}
	s.delta.toggle(configPart, eff.PreviousConfig.Sum[:])
	s.delta.toggle(configPart, eff.Config.Sum[:])
	if eff.Config.Level.Has(format.History) {
		if err := s.recordConfig(eff.Config.Epoch, offset, at, c); err != nil {
			return nil, err
		}
	}
	return eff.Config, putMessage(s.tx, configKey(configsPrefix, eff.Config.Epoch), c)
}

// ConfigApplier applies CONFIGs that do not come from the log, and leaves the applied offset as it is. Call Flush
// before the transaction is committed.
type ConfigApplier struct{ step step }

// NewConfigApplier returns a ConfigApplier for tx.
func NewConfigApplier(tx store.Txn) *ConfigApplier { return &ConfigApplier{step{tx: tx}} }

// Apply applies a CONFIG as if it were at offset. A void CONFIG changes nothing.
func (r *ConfigApplier) Apply(offset int64, c *metapb.Config) error {
	_, err := r.step.applyConfig(offset, 0, c)
	return err
}

// Flush updates the stored digest. The ConfigApplier must not be used afterwards.
func (r *ConfigApplier) Flush() error { return r.step.delta.addToStored(r.step.tx) }

// NoteConfig stores a CONFIG that has taken effect in a partition other than the control topic.
func NoteConfig(tx store.Txn, epoch uint64, c *metapb.Config) error {
	return putMessage(tx, configKey(seenConfigsPrefix, epoch), c)
}

// Configs returns all CONFIGs that have taken effect, oldest first: those of the control topic, and then later ones
// that only other partitions have. The last log counts as closed only if its control topic is closed.
func Configs(tx store.Txn) ([]*metapb.Config, error) {
	all, err := readConfigs(tx, configsPrefix)
	if err != nil {
		return nil, err
	}
	seen, err := readConfigs(tx, seenConfigsPrefix)
	if err != nil {
		return nil, err
	}
	current, configured, err := meta.ReadConfig(tx, commitlog.Control)
	if err != nil || !configured {
		return all, err
	}
	count := len(all)
	for _, c := range seen {
		next, void := meta.Accept(current, c)
		if void != "" {
			continue
		}
		all = append(all, c)
		current = next
		if !next.Closed {
			count = len(all)
		}
	}
	return all[:count], nil
}

// SeenProtected returns the prefixes of all CONFIGs that NoteConfig has stored. Like shards, these rows stay when a
// rebuilt log replaces a node's snapshot with an older one.
func SeenProtected(tx store.Txn) (protected dsv.Protected, _ error) {
	seen, err := readConfigs(tx, seenConfigsPrefix)
	for _, c := range seen {
		doc := new(metapb.ConfigDocument)
		if proto.Unmarshal(c.GetDocument(), doc) != nil {
			return nil, errRow
		}
		protected = protected.With(doc.GetProtected()...)
	}
	return protected, err
}

func readConfigs(tx store.Txn, prefix string) ([]*metapb.Config, error) {
	rows, _, err := tx.Scan([]byte(prefix), store.Page{})
	if err != nil {
		return nil, err
	}
	var configs []*metapb.Config
	for _, row := range rows {
		c := new(metapb.Config)
		if err := proto.Unmarshal(row.Value, c); err != nil {
			return nil, errRow
		}
		configs = append(configs, c)
	}
	return configs, nil
}
