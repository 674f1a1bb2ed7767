package setup

import (
	"crypto/ed25519"
	"encoding/base64"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// Keys sign in the name of members and of the operator. Each is the seed of an Ed25519 key.
type Keys struct {
	Members   map[dsv.NodeID]dsv.Secret
	Operators [2]dsv.Secret // either replaces the other
}

// NewKeys draws the keys of a new cluster.
func NewKeys(t *Topology) Keys {
	k := Keys{Members: map[dsv.NodeID]dsv.Secret{}, Operators: [2]dsv.Secret{identity.NewKey(), identity.NewKey()}}
	for _, n := range t.Nodes {
		k.Members[n.ID] = identity.NewKey()
	}
	return k
}

// Wipe overwrites the keys in memory.
func (k Keys) Wipe() {
	for _, m := range k.Members {
		m.Wipe()
	}
	for _, o := range k.Operators {
		o.Wipe()
	}
}

func signer(seed dsv.Secret) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(seed.Reveal()) }

func public(seed dsv.Secret) []byte { return signer(seed).Public().(ed25519.PublicKey) }

// SignFirstConfig makes the first CONFIG, which names the public keys and is signed by the first
// operator's, and gives the topology the cluster id that follows from it.
func (t *Topology) SignFirstConfig(k Keys) error {
	c := meta.Config{Cluster: t.Cluster.Name, Members: t.Members(), Q: t.Quorum, Partitions: t.Log.Partitions, Software: version.Software()}
	c.MemberKeys = lists.Map(c.Members, func(m dsv.NodeID) []byte { return public(k.Members[m]) })
	c.Operators = lists.Map(k.Operators[:], public)
	c.Holders = t.firstHolders()
	protected, err := ParseProtected(t.Protected)
	if err != nil {
		return err
	}
	c.Protected = protected
	c.OwnAudience = t.Audience != dsv.SharedAudience
	pb, err := c.Sign(signer(k.Operators[0]), meta.Config{})
	if err != nil {
		return err
	}
	b, err := proto.Marshal(pb)
	t.Cluster.ID, t.Config = c.ClusterID, base64.StdEncoding.EncodeToString(b)
	return err
}

// firstConfig returns the first CONFIG, as a log record and decoded.
func (t *Topology) firstConfig() (*metapb.Config, meta.Config, error) {
	pb := new(metapb.Config)
	b, err := base64.StdEncoding.DecodeString(t.Config)
	if err == nil {
		err = proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, pb) // it may come from a backup, see meta.ReadChain
	}
	c, void := meta.Accept(meta.Config{}, pb)
	if void == meta.VoidTooOld {
		return nil, meta.Config{}, c.TooOld()
	}
	if err != nil || void != "" || c.ClusterID != t.Cluster.ID || c.Q != t.Quorum || c.Partitions != t.Log.Partitions {
		return nil, meta.Config{}, failure.Conflict(TopologyFile, "no longer matches the id, quorum and partitions with which the "+
			"cluster was created: restore the file from a copy")
	}
	return pb, c, nil
}

// OperatorKey reads a key of the operator. The caller clears it.
func OperatorKey(path string) (ed25519.PrivateKey, error) {
	seed, err := identity.ReadKeyFile(path)
	if err != nil {
		return nil, err
	}
	defer seed.Wipe()
	return signer(seed), nil
}
