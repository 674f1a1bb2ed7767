package rebuild

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
)

// Options has the operator's choices for a rebuild of the log.
type Options struct {
	Newest bool     // go on although nodes are silent, changes are lost, or a snapshot has fewer than k witnesses
	Trust  []string // the nodes whose reports are believed where nothing proves a snapshot
	Close  bool     // first close a log that nodes still read; without it, such a log is an error
	Keep   []string // the ids of the tokens in backups that are not revoked, or KeepNone or KeepList

	// These replace Keep and Trust in a restore. They are called only by a run that is about to make the log.
	AskKeep  func([]BackupToken) (ids []string, err error)
	AskTrust func() (nodes []string, err error)
}

// Run makes a new generation of the log from what the nodes have applied, and waits until they follow it. It
// can be repeated after an error.
func Run(ctx context.Context, d *setup.Directory, key ed25519.PrivateKey, how Options) error {
	b := &rebuild{dir: d, trust: how.Trust}
	return b.run(ctx, key, how)
}

// Move closes the log and rebuilds it on other brokers. Since writes wait until the nodes follow the new log, it
// closes nothing unless each node that answers has those brokers in its configuration file, and can use them.
func Move(ctx context.Context, d *setup.Directory, key ed25519.PrivateKey, brokers []string, how Options) error {
	d.Topology.Log.Brokers = brokers
	if err := d.Topology.Check(); err != nil {
		return err
	}
	b := &rebuild{dir: d, trust: how.Trust, moving: true}
	return b.run(ctx, key, Options{Newest: how.Newest, Trust: how.Trust, Close: true})
}

// rebuild is one attempt to replace the log: it asks the nodes, chooses a snapshot of each partition, and writes those
// into new topics. Its methods name a partition by its index in recovery.Report.Places, so the control topic is last.
type rebuild struct {
	dir       *setup.Directory // the cluster's directory, and the operator's terminal
	trust     []string         // see Options.Trust
	moving    bool             // dir's topology has new brokers, which its file may not have yet
	restoring bool             // dir was made by dsvctl restore, and has had no log yet

	destroyed [][]meta.DestroyedVersion // by partition, the versions that a restore brings back as destroyed
	destroys  meta.DestroyIndex         // of the versions in the trusted backups of a restore
	doubts    meta.SuspectFinder        // the same by the word of any backup

	revocations []*auth.Setting // that the chosen settings lack, and that the new log repeats
}

func (b *rebuild) printf(format string, a ...any) { b.dir.Printf(format, a...) }
func (b *rebuild) clusterID() string              { return b.dir.Topology.Cluster.ID }
func (b *rebuild) quorum() dsv.Quorum             { return b.dir.Topology.Quorum }

// partitions returns the number of data partitions, which is also the index of the control topic.
func (b *rebuild) partitions() int { return b.dir.Topology.Log.Partitions }

func (b *rebuild) partitionName(p int) string {
	return state.PartitionName(recovery.PartitionAt(p, b.partitions()))
}

func (b *rebuild) trusts(n *reported) bool { return slices.Contains(b.trust, string(n.ID)) }

// finishEarlierRun does what is left when an earlier run has completed a generation of the log.
func (b *rebuild) finishEarlierRun(ctx context.Context, nodes []*reported, generation int, how Options) error {
	b.printf("log   it is rebuilt already")
	if len(how.Keep) > 0 {
		b.printf("--keep-token has no effect now, because the run that created this log already chose the tokens. Check dsvctl token list")
	}
	// Opening the log makes the directory remember its CONFIGs.
	if log, err := configlog.Open(ctx, b.dir, "", nil); err == nil {
		log.Close()
	}
	// The nodes follow the new log whether or not the brokers are saved, so the wait does not depend on that.
	saveErr := b.saveBrokers()
	awaitErr := b.awaitNodes(ctx, nodes, generation)
	return cmp.Or(saveErr, awaitErr)
}

// saveBrokers writes the new brokers into the topology file, if the log moves.
func (b *rebuild) saveBrokers() error {
	if !b.moving {
		return nil
	}
	return b.dir.WriteTopology()
}

// forgetIfUnusable reports whether somebody has deleted records of a complete generation that no node follows yet, so
// that none can. If so, the directory forgets the CONFIG of that generation.
func (b *rebuild) forgetIfUnusable(ctx context.Context, cfg commitlog.Config, generation int) (bool, error) {
	empty := badger.OpenMemory()
	defer func() { _ = empty.Close() }()
	cfg.Generation = generation
	_, err := recovery.NeedsCheckpoint(ctx, empty, cfg)
	if !errors.Is(err, recovery.ErrNoSnapshot) {
		return false, err
	}
	b.printf("log   no node can follow the most recently created log, so it is abandoned: %v", err)
	configs, last, err := b.dir.KnownConfigs()
	if err == nil && last.Generation == generation && last.Starts != nil {
		err = b.dir.RememberConfigs(configs[:len(configs)-1])
	}
	return true, err
}
