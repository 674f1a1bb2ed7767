package setup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
)

// Backup is a backup of a node in which no damage was found.
type Backup struct {
	File   string
	SHA256 string // of all that it has, in hex
	recovery.Header
}

// copies reads whose the backups are, and takes the cluster's id from them.
func (r *Runner) copies() error {
	r.backups = map[dsv.NodeID]Backup{}
	for _, b := range r.Restore {
		path, h := b.File, b.Header
		if id := r.Topology.Cluster.ID; id != "" && id != h.ClusterID {
			return dsv.Invalid("BACKUP", path+" is of another cluster than the topology or the backups before it")
		}
		if twin, ok := r.backups[h.Node]; ok {
			return dsv.Invalid("BACKUP", fmt.Sprintf("%s and %s are of the same node: give the newer one", twin.File, path))
		}
		if err := r.sameShape(path, h); err != nil {
			return err
		}
		r.Topology.Cluster.ID, r.Topology.Config = h.ClusterID, base64.StdEncoding.EncodeToString(h.Configs[0])
		if first := r.Restore[0]; h.Generation != first.Generation {
			return dsv.Invalid("BACKUP", fmt.Sprintf("the log was moved or made anew between %s and %s: give backups from one side of that only", first.File, path))
		}
		if gap := h.Gap(); gap != "" {
			r.say("WARNING: %s is from when %s %s: unless one more node has a backup that is as new, some versions may be lost. If the complete backups are enough, leave it out: with it the restore may take newer versions, which then lack shards and hide the older ones", path, h.Node, gap)
		}
		r.backups[h.Node] = b
	}
	if err := r.sameConfigs(); err != nil {
		return err
	}
	conf, _ := r.Restore[0].Config() // all have the same members, and so the same owners
	if have := conf.Fewest(slices.Collect(maps.Keys(r.backups))); have < conf.Q.K {
		return dsv.Invalid("BACKUP", fmt.Sprintf("names backups of only %d owners of some secrets, and it takes %d. A node that was added, or whose dsvctl member replace had not ended, owns none", have, conf.Q.K))
	}
	var whole []dsv.NodeID
	for _, b := range slices.SortedFunc(slices.Values(r.Restore), func(a, b Backup) int { return b.Time.Compare(a.Time) }) {
		if b.Gap() == "" {
			whole = append(whole, b.Node)
		}
		if conf.Fewest(whole) >= conf.Q.K {
			r.asOf = b.Time
			break
		}
	}
	return nil
}

// sameConfigs compares the CONFIGs of the backups. Each file brings the keys that it is judged by, so one can leave out
// that a key was replaced.
func (r *Runner) sameConfigs() error {
	last := slices.MaxFunc(r.Restore, func(a, b Backup) int { return len(a.Configs) - len(b.Configs) })
	all, now, _ := meta.ReadChain(last.Configs, last.ClusterID) // sameShape has judged it
	shared := len(all)
	for _, b := range r.Restore {
		shared = min(shared, len(b.Configs))
		switch chain, own, _ := meta.ReadChain(b.Configs, b.ClusterID); {
		case !continues(all, chain):
			return dsv.Invalid("BACKUP", fmt.Sprintf("%s and %s tell different histories of the cluster's keys and members: one of them may be forged, so leave out the one that you trust less", b.File, last.File))
		case !bytes.Equal(own.KeyOf(b.Node), now.KeyOf(b.Node)):
			r.say("WARNING: %s is signed by a key of %s that was replaced since, so whoever has seen that key can have forged it: take a newer backup if there is one", b.File, b.Node)
		}
	}
	r.Topology.Fingerprint = fingerprint(all[:shared])
	return nil
}

// sameShape refuses a topology under which the nodes would refuse each other, or look for shards in
// other places.
func (r *Runner) sameShape(path string, h recovery.Header) error {
	was, err := h.Config()
	if err != nil {
		return dsv.Invalid("BACKUP", path+": "+err.Error())
	}
	t := &r.Topology
	if !slices.Contains(was.Members, h.Node) {
		return dsv.Invalid("BACKUP", path+" is of no node of its cluster")
	}
	if was.Cluster != t.Cluster.Name || !slices.Equal(was.Members, t.members()) || was.Q != t.Quorum || was.Partitions != t.Log.Partitions {
		return dsv.Invalid("BACKUP", fmt.Sprintf("%s is of cluster %s with the nodes %v, n %d, k %d, w %d and %d partitions: the topology must name the same, and so must the other backups. Those from before and after a dsvctl member cannot be mixed", path,
			was.Cluster, was.Members, was.Q.N, was.Q.K, was.Q.W, was.Partitions))
	}
	return nil
}

// tellRestore notes that the log had its first records, so that nobody makes them again, and says
// what to do now. The backups stay where they are: here they would lie side by side, and with the
// people's keys that is every secret.
func (r *Runner) tellRestore() error {
	r.tellMachines()
	if r.asOf.IsZero() {
		r.say("\nWARNING: too few backups are known to be complete. Where they lack shards, versions of any age may be lost; else the last writes. Add backups of other nodes if there are some.")
	} else {
		r.say("\nEnough backups have what was written until %s: count the rest as lost.", r.asOf.Format("2006-01-02 15:04:05 MST"))
	}
	r.say("\nTo bring the secrets back:\n1. Carry each folder of nodes/ to its machine. There, as the user of the node, and before the node starts, fetch its backup:")
	var with []byte
	for _, n := range r.t.Nodes {
		with = fmt.Appendf(with, "%x\n", r.memberKey(n.ID))
		if b, ok := r.backups[n.ID]; ok {
			with = fmt.Appendln(with, n.ID)
			r.say("   %s  dsvctl backup get %s --sha256 %s --out DATA_DIR", n.ID, ShellWord(b.File), b.SHA256)
		}
	}
	r.say("   Each other node needs an empty data directory: move an old one to a safe place. Start keepers, brokers and nodes.\n"+
		"2. As many of the people who could open the old nodes as it takes run dsvctl unseal FILE --cluster %s, with their old keys. It cannot open the nodes without a backup, and need not.\n"+
		"3. dsvctl log rebuild --dir %s --with FILE, with a key of the operator. Then the nodes serve. It makes two new tokens, and revokes for good all old ones that --keep-token does not name.\n"+
		"4. Give the people the NEW keys below. From step 2 on, their old keys open only the old backups.\nIF THIS IS A PRACTICE, end after step 3, and only read. Change no token and no key in it: the living cluster would accept such a change too.",
		r.lay.PeopleCluster(), r.Dir)
	return errors.Join(r.tellPeople(), identity.WriteWhole(r.lay.restored(), with, 0o600), identity.WriteWhole(r.lay.progress(), []byte(complete+"\n"), 0o600))
}

// restoredWith reports whether dsvctl restore has noted a word here: the id of a node with a backup, or a member key that it has made, in hex.
func (r *Runner) restoredWith(word string) bool {
	notes, _ := os.ReadFile(r.lay.restored()) // without them, this is no directory of a restore
	return slices.Contains(strings.Fields(string(notes)), word)
}

// allBackups refuses while a node has not told of the backup that it was to begin with. Without that one, an
// older backup might decide what is kept.
func (r *Runner) allBackups(have []*reported) error {
	for _, id := range r.t.members() {
		if r.restoredWith(string(id)) && !slices.ContainsFunc(have, func(n *reported) bool { return n.ID == id && n.Restored }) {
			return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, string(id)+" has not told of its backup, so nothing was done: give it the backup, start and unseal it (with the new keys, if it was open once), and run this again. If it has refused the key above, use one that was in force in all the backups. "+
				"With --newest the command goes on without it, and the secrets may be older than dsvctl restore has said. "+
				"With --trust, name the older backups too then: else the newest versions have too few shards")
		}
	}
	return nil
}

// memberKey returns the public key of a member's file in this directory, nil if that cannot be read.
func (r *Runner) memberKey(id dsv.NodeID) []byte {
	seed, err := identity.ReadKeyFile(r.lay.MemberKey(id))
	if err != nil {
		return nil
	}
	defer seed.Wipe()
	return bytes.Clone(public(seed))
}

// describeToken returns a line by which an operator knows the token in a row. The row may be forged.
func describeToken(id string, row []byte) string {
	t := new(metapb.Token)
	_ = proto.Unmarshal(row, t) // replica.JudgeState refuses a damaged one
	return fmt.Sprintf("\n  %.40q, named %.64q, may %.100q below %.200q", id, t.GetName(), strings.Join(t.GetVerbs(), ","), cmp.Or(strings.Join(t.GetPrefixes(), ","), "(all)"))
}

// vouched refuses to keep a token unless k backups have it just as the one whose settings are taken. Nothing undoes a
// revocation, so a mistyped id is an error.
func (r *Runner) vouched(ctx context.Context, nodes []*reported, taken *reported, keep []string) error {
	if len(keep) == 0 {
		return nil
	}
	rows, others := map[dsv.NodeID]map[string]string{}, []string{}
	for _, n := range nodes {
		rows[n.ID] = map[string]string{}
		if err := n.state(ctx, commitlog.Control, func(piece *metapb.State) error {
			for _, row := range piece.GetRows() {
				if id, ok := control.ActiveTokenID(row.GetKey()); ok && slices.Contains(keep, id) {
					rows[n.ID][id] = string(row.GetValue())
				} else if ok && n == taken {
					others = append(others, describeToken(id, row.GetValue()))
				}
			}
			return nil
		}); err != nil {
			return fmt.Errorf("the tokens of %s: %w", n.ID, err)
		}
	}
	if i := slices.IndexFunc(keep, func(id string) bool { return rows[taken.ID][id] == "" }); i >= 0 { // it is not shown: it may be a whole token
		return dsv.Invalid("--keep-token", fmt.Sprintf("number %d is no id of a token in the backups, so no log was made. These would be revoked:%s", i+1, strings.Join(others, "")))
	}
	return sameTokens(rows, taken.ID, r.t.Quorum.K)
}

// sameTokens judges the rows of tokens, by node and id. One backup could have its own key under a known id.
func sameTokens(rows map[dsv.NodeID]map[string]string, taken dsv.NodeID, k int) error {
	for _, id := range slices.Sorted(maps.Keys(rows[taken])) {
		same := lists.Count(slices.Collect(maps.Values(rows)), func(of map[string]string) bool { return of[id] == rows[taken][id] })
		if same < k {
			return dsv.Invalid("--keep-token", fmt.Sprintf("only %d backups have token %s as %s has it, so it was revoked or forged: leave it out", same, id, taken))
		}
	}
	return nil
}

// midRestore reports whether this directory is from a restore, and no CONFIG of the nodes has one of its keys yet.
func (r *Runner) midRestore(configs []*metapb.Config) bool {
	notes, err := os.ReadFile(r.lay.restored())
	counted := func(word string) bool { key, _ := hex.DecodeString(word); return len(key) > 0 && named(configs, key) }
	return err == nil && !slices.ContainsFunc(strings.Fields(string(notes)), counted)
}

// newKeys returns the keys of all members in this directory, if dsvctl restore has made them and no CONFIG has ever had one
// of them; else nil. A node's word that it comes from a backup proves nothing.
func (r *Runner) newKeys(configs []*metapb.Config) (keys [][]byte) {
	for _, id := range r.t.members() {
		key := r.memberKey(id)
		if keys = append(keys, key); key == nil || named(configs, key) || !r.restoredWith(hex.EncodeToString(key)) {
			return nil
		}
	}
	return keys
}
