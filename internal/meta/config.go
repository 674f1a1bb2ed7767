package meta

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
)

// Config is a decoded CONFIG record: the cluster configuration. Every partition gets the same CONFIGs.
type Config struct {
	Cluster    string       // its name
	Epoch      uint64       // 1 for the first CONFIG, then one more each time
	Members    []dsv.NodeID // sorted, distinct
	MemberKeys [][]byte     // of each member: the Ed25519 key that signs its JOIN
	Operators  [][]byte     // Ed25519 keys; any of them signs the next CONFIG
	Q          dsv.Quorum
	Partitions int
	Generation int          // of the log: 0 is the first
	Starts     []LogStart   // of a rebuilt log: one for each partition, then the control topic's; nil unless this CONFIG begins that log
	Closed     bool         // this generation ends with this CONFIG
	Level      format.Level // the highest level of the records that may follow
	Software   string       // the version of DSV that raised the level, for messages
	Salt       []byte       // see meta.proto

	Protected dsv.Protected // A prefix that one CONFIG protects is protected by all later ones.

	OwnAudience bool // as in dsv.SettingScope; the first CONFIG decides it for good

	Holders     [][]dsv.NodeID // of each partition: the n members that hold its shards, in rank order (rank = shard index)
	NextHolders [][]dsv.NodeID // the holders once all learners have taken over; nil if there are no learners
	Removed     []dsv.NodeID   // former members; sorted, distinct
	Compromised []dsv.NodeID   // those of Removed that were removed as compromised; sorted, distinct
	Addresses   []Address      // of members that came after the first CONFIG, sorted

	ClusterID string            // SHA-256 of the first CONFIG, in hex
	Sum       [sha256.Size]byte // SHA-256 of this one
}

// LogStart says where a partition of a rebuilt log starts: at which offset, and from which snapshot.
type LogStart struct {
	Next int64             // offset of the log's first record
	Sum  [sha256.Size]byte // checksum of the snapshot: see state.SnapshotSums
}

// Address is where a member is reached, as host:port.
type Address struct {
	Member            dsv.NodeID
	Peer, Gossip, API string
}

// These are the limits of a CONFIG. They ensure that the StoresRow is small enough for the store.
const (
	maxCluster   = 128 // bytes
	maxMembers   = 255
	maxRemoved   = 1000
	maxOperators = 8
)

// Sign returns the signed record of c as the successor of before, which is the zero Config for the first CONFIG. It
// fills in Epoch, ClusterID and Sum, and the Holders of the first CONFIG. A new cluster begins with the highest level.
// Prefixes that before protects stay protected.
func (c *Config) Sign(operator ed25519.PrivateKey, before Config) (*metapb.Config, error) {
	c.Epoch = before.Epoch + 1
	if before.Epoch == 0 {
		c.Level = cmp.Or(c.Level, format.Newest)
	} else {
		c.OwnAudience = before.OwnAudience
	}
	if c.Generation <= before.Generation {
		c.Generation, c.Starts = before.Generation, nil
	} else {
		c.Closed = false
	}
	c.Protected = c.Protected.With(before.Protected...)
	if c.Holders == nil {
		c.Holders = c.initialHolders()
	}
	doc := &metapb.ConfigDocument{Cluster: c.Cluster, Epoch: c.Epoch, Members: convert[string](c.Members), MemberKeys: c.MemberKeys,
		Operators: c.Operators, N: uint32(c.Q.N), K: uint32(c.Q.K), W: uint32(c.Q.W), Partitions: uint32(c.Partitions),
		Generation: uint32(c.Generation), Closed: c.Closed, Level: uint32(c.Level), Software: c.Software, Salt: c.Salt,
		Holders: c.encodeHolders(c.Holders), NextHolders: c.encodeHolders(c.NextHolders), Removed: convert[string](c.Removed), Compromised: convert[string](c.Compromised)}
	doc.Protected = c.Protected
	doc.OwnAudience = c.OwnAudience
	doc.Starts = lists.Map(c.Starts, func(p LogStart) *metapb.LogStart { return &metapb.LogStart{Offset: p.Next, Sum: p.Sum[:]} })
	for _, a := range c.Addresses {
		doc.Addresses = append(doc.Addresses, &metapb.Address{Member: string(a.Member), Peer: a.Peer, Gossip: a.Gossip, Api: a.API})
	}
	b, err := deterministic.Marshal(doc)
	if err != nil {
		return nil, err
	}
	c.identify(b, before)
	return &metapb.Config{Document: b, Signature: proof.Sign(operator, proof.Config, c.ClusterID, before.sum(), b)}, nil
}

func (c *Config) identify(doc []byte, before Config) {
	c.Sum, c.ClusterID = sha256.Sum256(doc), before.ClusterID
	if before.Epoch == 0 {
		c.ClusterID = c.ID()
	}
}

// ID is Sum in hex. That of the first CONFIG is the cluster's id.
func (c Config) ID() string { return fmt.Sprintf("%x", c.Sum) }

// Scope returns what settings are signed for while c is active.
func (c Config) Scope() dsv.SettingScope {
	return dsv.SettingScope{Cluster: c.ClusterID, Config: c.ID(), Practice: c.IsPractice(), OwnAudience: c.OwnAudience}
}

// Audience returns the audience of the JWTs that are meant for this cluster.
func (c Config) Audience() string { return c.Scope().Audience() }

// PracticeMark ends the salt of the CONFIG with which a practice restore begins. It is in the salt, because a restore
// may keep the level of its backups, and every level accepts any salt.
const PracticeMark = " for practice"

// IsPractice reports whether the cluster was restored for practice. No command signs a CONFIG after such a one.
func (c Config) IsPractice() bool { return bytes.HasSuffix(c.Salt, []byte(PracticeMark)) }

// sum returns the hash of c that the signature of the next CONFIG covers.
func (c Config) sum() []byte {
	if c.Epoch == 0 {
		return nil
	}
	return c.Sum[:]
}

// Accept decodes a CONFIG and checks that it may follow before, which is the zero Config for the first. void is the
// reason why it has no effect, or "" if it is valid. The name, the audience, k, n, w and the number of partitions never
// change, and neither does a member's rank. The level never falls, and no prefix loses its protection. For a CONFIG
// that only a later version understands, void is VoidTooOld, and c.TooOld names that version.
func Accept(before Config, pb *metapb.Config) (c Config, void string) {
	return acceptUpTo(format.Newest, before, pb)
}

// acceptUpTo is Accept for a reader that understands the levels up to maxLevel.
func acceptUpTo(maxLevel format.Level, before Config, pb *metapb.Config) (c Config, void string) {
	c, err := configUpTo(maxLevel, pb.GetDocument(), before)
	tooOld := errors.Is(err, ErrTooOld)
	if !tooOld && (err != nil || !c.valid()) {
		return c, VoidMalformed
	}
	signers := before.Operators
	if before.Epoch == 0 {
		signers = c.Operators
	}
	switch {
	case c.Epoch != before.Epoch+1:
		return c, VoidEpoch
	case tooOld: // only the operator's signature can be checked
	case !c.Level.Includes(before.Level), !c.keepsProtected(before):
		return c, VoidConfigured
	case before.Epoch > 0 && (c.Cluster != before.Cluster || c.Q != before.Q || c.Partitions != before.Partitions):
		return c, VoidConfigured
	case before.Epoch > 0 && c.OwnAudience != before.OwnAudience:
		return c, VoidConfigured
	case before.Epoch > 0 && !c.keepsRanks(before):
		return c, VoidRank
	case c.Generation < before.Generation, (c.Generation > before.Generation) != (c.Starts != nil), c.Closed && c.Starts != nil, before.Closed && c.Starts == nil:
		return c, VoidMalformed
	}
	signed := func(key []byte) bool {
		return proof.Verify(key, pb.GetSignature(), proof.Config, c.ClusterID, before.sum(), pb.GetDocument())
	}
	if !slices.ContainsFunc(signers, signed) {
		return c, VoidSignature
	}
	if tooOld {
		return c, VoidTooOld
	}
	return c, ""
}

// TooOld returns the error that names the version of DSV which understands c.
func (c Config) TooOld() error {
	return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Err: ErrTooOld,
		Detail: fmt.Sprintf("the log continues at format level %d, which only %s and later versions understand", c.Level, c.Software)}
}

// valid reports whether a CONFIG is well-formed.
func (c Config) valid() bool {
	for _, list := range [][]dsv.NodeID{c.Members, c.Removed, c.Compromised} {
		for i, m := range list {
			if _, err := dsv.ParseNodeID(string(m)); err != nil || i > 0 && list[i-1] >= m {
				return false
			}
		}
	}
	switch {
	case c.Cluster == "" || len(c.Cluster) > maxCluster || !utf8.ValidString(c.Cluster),
		c.Q.Validate() != nil,
		len(c.Members) < c.Q.N || len(c.Members) > maxMembers || len(c.MemberKeys) != len(c.Members),
		len(c.Operators) < 1 || len(c.Operators) > maxOperators,
		slices.ContainsFunc(slices.Concat(c.MemberKeys, c.Operators), func(key []byte) bool { return len(key) != ed25519.PublicKeySize }),
		!c.Level.Includes(format.First),
		c.OwnAudience && !c.Level.Has(format.Audience),
		c.Partitions < 1 || c.Partitions > maxPartitions,
		c.Starts != nil && len(c.Starts) != c.Partitions+1:
		return false
	}
	return c.validHolders() && c.validProtected()
}

// HoldersOf returns the n members that hold shards of a namespace, in rank order.
func (c Config) HoldersOf(ns dsv.Namespace) []dsv.NodeID {
	return c.Holders[PartitionOf(ns, c.Partitions)]
}

// ReadConfig returns the active CONFIG of a partition, or false if it has none yet.
func ReadConfig(tx store.Txn, p dsv.Partition) (Config, bool, error) {
	row, b, err := get[metapb.ConfigRow](tx, configKey(p))
	if err != nil || b == nil {
		return Config{}, false, err
	}
	c, err := configOf(row.GetDocument(), Config{ClusterID: row.GetClusterId(), Epoch: 1})
	if err != nil && !errors.Is(err, ErrTooOld) {
		err = corrupt(configKey(p), err)
	}
	return c, err == nil, err
}

func configOf(document []byte, before Config) (Config, error) {
	return configUpTo(format.Newest, document, before)
}

func configUpTo(maxLevel format.Level, document []byte, before Config) (c Config, err error) {
	doc := new(metapb.ConfigDocument)
	if err := proto.Unmarshal(document, doc); err != nil || hasUnknownFields(doc) && format.Level(doc.GetLevel()).IsKnown() {
		return c, fmt.Errorf("%w: not a CONFIG of this version: %w", ErrRecord, err)
	}
	c = Config{Cluster: doc.GetCluster(), Epoch: doc.GetEpoch(), Members: convert[dsv.NodeID](doc.GetMembers()), MemberKeys: doc.GetMemberKeys(),
		Operators: doc.GetOperators(), Q: dsv.Quorum{K: int(doc.GetK()), N: int(doc.GetN()), W: int(doc.GetW())}, Partitions: int(doc.GetPartitions()),
		Generation: int(doc.GetGeneration()), Closed: doc.GetClosed(), Level: format.Level(doc.GetLevel()), Software: doc.GetSoftware(), Salt: doc.GetSalt()}
	c.identify(document, before)
	if !maxLevel.Includes(c.Level) {
		return c, c.TooOld()
	}
	c.Protected = doc.GetProtected()
	c.OwnAudience = doc.GetOwnAudience()
	c.Removed, c.Compromised = convert[dsv.NodeID](doc.GetRemoved()), convert[dsv.NodeID](doc.GetCompromised())
	if c.Holders, err = c.decodeHolders(doc.GetHolders()); err == nil {
		c.NextHolders, err = c.decodeHolders(doc.GetNextHolders())
	}
	if err != nil {
		return c, err
	}
	c.Addresses = lists.Map(doc.GetAddresses(), func(a *metapb.Address) Address { return Address{dsv.NodeID(a.Member), a.Peer, a.Gossip, a.Api} })
	for _, p := range doc.GetStarts() {
		if len(p.GetSum()) != sha256.Size || p.GetOffset() < 1 {
			return c, fmt.Errorf("%w: a start position is malformed", ErrRecord)
		}
		c.Starts = append(c.Starts, LogStart{p.GetOffset(), [sha256.Size]byte(p.GetSum())})
	}
	return c, nil
}

// convert turns node ids into strings, or back. It returns nil for none.
func convert[To, From ~string](list []From) []To {
	return lists.Map(list, func(s From) To { return To(s) })
}

// ValidateRow returns an error for a row of an untrusted snapshot that is implausible, such as one with a CONFIG or a
// member that the cluster never had. Nodes install a snapshot unchecked, and then authenticate everybody by the keys in
// it. newLog is the generation of the log that is to begin with the snapshot.
func ValidateRow(p dsv.Partition, r *metapb.Row, configs []*metapb.Config, current Config, newLog int) error {
	switch {
	case bytes.Equal(r.GetKey(), configKey(p)):
		row := new(metapb.ConfigRow)
		if proto.Unmarshal(r.GetValue(), row) != nil || row.GetClusterId() != current.ClusterID || !HasConfig(configs, row.GetDocument()) {
			return errors.New("it has a configuration that the cluster never accepted")
		}
		if n := len(row.GetCompromisedBefore()); n != 0 && n != current.Q.N {
			return errors.New("its record of compromised nodes does not have one entry for each holder")
		}
		if c, _ := configOf(row.GetDocument(), current); c.Generation != current.Generation { // see applyConfig: the partition would accept no later CONFIG
			return fmt.Errorf("it belongs to log %d, but another node reports log %d: stop that node if it may be compromised, "+
				"otherwise stop those that still follow the older log", c.Generation, current.Generation)
		}
	case bytes.Equal(r.GetKey(), headKey(p)):
		if row := new(metapb.HeadRow); proto.Unmarshal(r.GetValue(), row) != nil || max(row.GetOffset(), row.GetHoldersOffset())/dsv.LogPlaces >= int64(newLog) {
			return errors.New("it names an offset in a later log, so nodes would skip records there")
		}
	case bytes.HasPrefix(r.GetKey(), rowKey(p, kindVersion, 0)):
		if row := new(metapb.VersionRow); proto.Unmarshal(r.GetValue(), row) != nil || !bytes.HasPrefix(row.GetShareSet(), Prefix(p)[1:]) {
			return errors.New("it has a version with the shards of another partition, which would be destroyed with it")
		} else if row.GetCommittedOffset()/dsv.LogPlaces >= int64(newLog) {
			return errors.New("it has a version that claims to be written in the new log")
		}
	case bytes.HasPrefix(r.GetKey(), rowKey(p, kindSecret, 0)):
		if row := new(metapb.SecretRow); proto.Unmarshal(r.GetValue(), row) != nil || row.GetDestroyedTo() > row.GetLastVersion() || row.GetLastVersion() > 1<<62 {
			return errors.New("it has a secret whose next versions would count as destroyed")
		} else if max(row.GetPurgedTo(), row.GetTrimmedTo()) > row.GetDestroyedTo() {
			return errors.New("it has a secret with purged or trimmed versions that are not destroyed")
		}
	case bytes.Equal(r.GetKey(), storesKey(p)):
		row := new(metapb.StoresRow)
		if err := proto.Unmarshal(r.GetValue(), row); err != nil {
			return err
		}
		for _, s := range row.GetStores() {
			if node := dsv.NodeID(s.GetNode()); !slices.Contains(current.Members, node) && !slices.Contains(current.Removed, node) {
				return fmt.Errorf("it has a store of %q, which never was a member", node)
			}
			if len(s.GetStoreId()) > 0 && !joined(p, s, configs, current.ClusterID) {
				return fmt.Errorf("it has a store that %s has not signed", s.GetNode())
			}
		}
	}
	return nil
}

// HasConfig reports whether one of configs has this document.
func HasConfig(configs []*metapb.Config, document []byte) bool {
	return slices.ContainsFunc(configs, func(c *metapb.Config) bool { return bytes.Equal(c.GetDocument(), document) })
}

// ApplyControlConfig applies a CONFIG to the control topic, for which this package stores only the CONFIG row.
// Effects.Config is nil if the CONFIG is void.
func ApplyControlConfig(tx store.Txn, p dsv.Partition, offset int64, pb *metapb.Config) (Effects, error) {
	m := machine{tx: tx, p: p, head: new(metapb.HeadRow), in: Input{Offset: offset}}
	err := m.applyConfig(pb)
	return m.eff, err
}

// config returns the CONFIG of a partition that has one.
func (m *machine) config() (Config, error) {
	if m.conf != nil {
		return *m.conf, nil
	}
	c, ok, err := ReadConfig(m.tx, m.p)
	if err == nil && !ok {
		err = corrupt(configKey(m.p), "missing")
	}
	if err == nil {
		m.conf = &c
	}
	return c, err
}

// applyConfig applies a CONFIG. It is void if Accept refuses it, or if it does not have this partition (the control
// topic, number maxPartitions, is exempt). A CONFIG that starts a rebuilt log is also void in any other log. Otherwise
// somebody could copy it from an abandoned log into some partitions of this one, and the partitions would disagree.
func (m *machine) applyConfig(pb *metapb.Config) error {
	before, _, err := ReadConfig(m.tx, m.p)
	if err != nil {
		return err
	}
	c, void := Accept(before, pb)
	if void == VoidTooOld {
		return c.TooOld()
	}
	if void == "" && (c.Starts != nil && int64(c.Generation) != m.in.Offset/dsv.LogPlaces || int(m.p) >= c.Partitions && m.p != maxPartitions) {
		void = VoidMalformed
	}
	if void != "" {
		return m.void(void)
	}
	row, old, err := get[metapb.ConfigRow](m.tx, configKey(m.p))
	if err != nil {
		return err
	}
	row = &metapb.ConfigRow{ClusterId: c.ClusterID, Document: pb.GetDocument(), CompromisedBefore: m.addCompromised(row.GetCompromisedBefore(), before, c),
		ExposedImport: row.GetExposedImport()}
	if err := m.put(configKey(m.p), old, row); err != nil {
		return err
	}
	if m.head.Configured {
		m.head.HoldersOffset = m.in.Offset
	}
	if err := m.retireStores(before, c); err != nil {
		return err
	}
	if before.Epoch > 0 && (!slices.Equal(c.Members, before.Members) || !slices.EqualFunc(c.MemberKeys, before.MemberKeys, bytes.Equal)) {
		if err := m.renewCheckpoint(); err != nil {
			return err
		}
	}
	m.head.Configured = true
	m.conf, m.eff.Config, m.eff.PreviousConfig = &c, &c, before
	return nil
}
