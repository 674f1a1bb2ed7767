package setup

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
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

// Wipe ends the keys.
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

// Found makes the first CONFIG, which names the public keys and is signed by the first
// operator's, and gives the topology the cluster id that follows from it.
func (t *Topology) Found(k Keys) error {
	c := meta.Config{Cluster: t.Cluster.Name, Members: t.members(), Q: t.Quorum, Partitions: t.Log.Partitions, Software: version.Software()}
	c.MemberKeys = lists.Map(c.Members, func(m dsv.NodeID) []byte { return public(k.Members[m]) })
	c.Operators = lists.Map(k.Operators[:], public)
	c.Owners = t.firstHolders()
	protected, err := ParseProtected(t.Protected)
	if err != nil {
		return err
	}
	c.Protected = protected
	pb, err := c.Sign(signer(k.Operators[0]), meta.Config{})
	if err != nil {
		return err
	}
	b, err := proto.Marshal(pb)
	t.Cluster.ID, t.Config = c.ClusterID, base64.StdEncoding.EncodeToString(b)
	return err
}

// config returns the first CONFIG, as a record and as what it says.
func (t *Topology) config() (*metapb.Config, meta.Config, error) {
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
		return nil, meta.Config{}, conflict(topologyFile, "is no longer what the cluster was made with (id, quorum and partitions), which its first CONFIG says: bring the file back from a copy")
	}
	return pb, c, nil
}

// found makes the first CONFIG and the keys that it names, once for ever. A cluster from backups
// has that CONFIG, and gets only new keys for its nodes.
func (r *Runner) found() (err error) {
	restoring := len(r.Restore) > 0
	if r.t.Cluster.ID != "" && !restoring {
		return r.rememberFirst() // the run before may not have come so far
	} else if exists(r.lay.known()) {
		return conflict(r.lay.Topology(), "lacks the id of the cluster that was made in this directory: bring the file back from a copy")
	}
	k := Keys{Members: map[dsv.NodeID]dsv.Secret{}}
	defer func() { k.Wipe() }()
	for _, n := range r.t.Nodes {
		if k.Members[n.ID], err = r.ownKey(r.lay.MemberKey(n.ID)); err != nil {
			return err
		}
	}
	if restoring {
		return nil
	}
	for i := range k.Operators {
		if k.Operators[i], err = r.ownKey(r.lay.OperatorKey(i + 1)); err != nil {
			return err
		}
	}
	if err := r.t.Found(k); err != nil {
		return err
	} else if err := r.writeTopology(); err != nil {
		return err
	}
	return r.rememberFirst()
}

// rememberFirst lets a new directory know the nodes when their folders have left. It is new until it has the people's keys.
func (r *Runner) rememberFirst() error {
	if first, _, err := r.t.config(); err == nil && exists(r.lay.OperatorKey(1)) && !slices.ContainsFunc([]string{r.lay.known(), r.lay.People(), r.lay.progress()}, exists) {
		return r.remember([]*metapb.Config{first})
	}
	return nil
}

// tellOperators says where the operator's keys belong that still lie here.
func (r *Runner) tellOperators() {
	here := slices.DeleteFunc([]string{r.lay.OperatorKey(1), r.lay.OperatorKey(2)}, func(path string) bool { return !exists(path) })
	if len(here) > 0 {
		r.say("\nThe operator's keys sign which keys count in this cluster. " +
			"If one is lost or stolen, the other replaces it (dsvctl operator replace): see docs/operate/keys.md.")
		r.say("Once the first tokens are there, put each into a safe of its own, away from the cluster, "+
			"and delete it here:\n  %s", strings.Join(here, "\n  "))
	}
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

// fingerprint returns that of the last CONFIG which has replaced a key of the operator, "" if none has.
func fingerprint(all []*metapb.Config) (last string) {
	var before meta.Config
	for i, sum := range meta.Fingerprints(all) {
		now, _ := meta.Accept(before, all[i])
		if i > 0 && !slices.EqualFunc(now.Operators, before.Operators, bytes.Equal) {
			last = sum
		}
		before = now
	}
	return last
}

// named reports whether one of some CONFIGs has a public key, of a member or of the operator.
func named(configs []*metapb.Config, key []byte) bool {
	return slices.ContainsFunc(configs, func(c *metapb.Config) bool { return bytes.Contains(c.GetDocument(), key) })
}

// ReplaceKey makes a new key for a node, whose old one somebody has seen, and puts it in force. Without a node it
// does so for the operator's other key. After an error it can be run again and goes on.
func (r *Runner) ReplaceKey(ctx context.Context, key ed25519.PrivateKey, node dsv.NodeID) error {
	command := "dsvctl operator replace"
	if node != "" {
		command = "dsvctl nodes new-key " + string(node)
	}
	l, err := r.openLog(ctx, command, key)
	if err != nil {
		return err
	}
	defer l.close()
	next := l.found.config
	mine := slices.IndexFunc(next.Operators, func(o []byte) bool { return bytes.Equal(o, key.Public().(ed25519.PublicKey)) })
	if mine < 0 || len(next.Operators) != 2 {
		return dsv.Invalid("--with", "is not one of the two current operator keys")
	}
	path, keys, i := r.lay.OperatorKey(2-mine), &next.Operators, 1-mine
	if node != "" {
		path, keys, i = r.lay.MemberKey(node), &next.MemberKeys, slices.Index(next.Members, node)
	}
	if i < 0 {
		return dsv.Invalid("ID", fmt.Sprintf("%q is no member of the cluster", node))
	}
	fresh, err := r.ownKey(path + ".new")
	if err != nil {
		return err
	}
	defer fresh.Wipe()
	switch {
	case bytes.Equal((*keys)[i], public(fresh)):
		r.say("WARNING: this run makes no new key. It ends an earlier one, whose key is in force. If somebody has seen THAT key, run this once more: else he keeps all that it gives.")
		err = l.spread(ctx)
	case named(l.found.configs, public(fresh)):
		return conflict(path+".new", "is left from an earlier run, and has a key that counted before, so nothing was done: delete it, and run this again")
	default:
		*keys = slices.Clone(*keys)
		(*keys)[i] = public(fresh)
		err = l.enforce(ctx, next, key)
	}
	if err == nil {
		err = l.agree(ctx)
	}
	if err != nil {
		return err
	}
	if err := os.Rename(path+".new", path); err != nil {
		return local(path, err)
	}
	if err := disk.SyncDir(filepath.Dir(path)); err != nil {
		return local(path, err)
	}
	if node == "" {
		r.say("The key in force now is %s: put it into its safe, and delete it here. "+
			"Make new backups, since the old ones bring the old key back.", path)
		r.say("IF SOMEBODY HAS SEEN THE OLD KEY: what was done with it stays. " +
			"Revoke all tokens in dsvctl token list that you do not know, and see docs/runbooks/operator-key-stolen.md.")
		r.say("The fingerprint is now %s. Put it into both safes, and renew all copies of this directory and of %s: "+
			"see docs/operate/keys.md.", r.t.Fingerprint, r.lay.PeopleCluster())
		r.tellUnaware(ctx, key, l.found.config)
	} else {
		r.say("The key of %s is now %s. Carry it to the node, beside its %s, and start the node again: "+
			"until then the node takes no part.", node, path, configFile)
		r.warnOfUnmarkedHost(node)
		r.say("Renew all copies of this directory: in an older one, dsvctl log rebuild believes whoever has the old key. " +
			"See docs/operate/keys.md.")
		r.tellFingerprint()
	}
	return nil
}

// tellUnaware names the members that do not say that they have read the CONFIGs of the fingerprint.
func (r *Runner) tellUnaware(ctx context.Context, key ed25519.PrivateKey, now meta.Config) {
	nodes, _ := r.nodes(key) // after an error all are named
	askOnce(ctx, nodes, 0, (*recovery.Node).Report)
	for _, id := range now.Members {
		if !slices.ContainsFunc(nodes, func(n *reported) bool {
			return n.ID == id && n.err == nil && recovery.Header{ClusterID: now.ClusterID, Configs: n.Configs}.Proves(r.t.Fingerprint)
		}) {
			r.say("WARNING: %s may not have read this, so keep strangers from Kafka. Before it starts, delete the topics "+
				"%s.log.N and %[2]s.control.N with an N above %d, but none that a later log rebuild or log move of yours has made. "+
				"See docs/runbooks/operator-key-stolen.md.",
				id, r.t.topics(), now.Generation)
		}
	}
}
