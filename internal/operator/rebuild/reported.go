package rebuild

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/reports"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
)

// reported is a node, and what it has reported last. Any node may lie.
type reported struct {
	recovery.Client
	recovery.Report
	err    error         // why there is no report
	source rowSource     // the node itself, or a copy that this command has made
	spent  time.Duration // of readBudget
}

// rowSource delivers the rows of a partition, as recovery.Node and recovery.Source do.
type rowSource interface {
	Rows(ctx context.Context, what string, p dsv.Partition, each func(*metapb.Chunk) error) error
}

// nodesOf returns all nodes of the topology, not yet asked. key signs the requests to them.
func nodesOf(d *setup.Directory, key ed25519.PrivateKey) ([]*reported, error) {
	nodes, err := reports.Nodes(d, key)
	return lists.Map(nodes, func(n *reports.Node) *reported { return &reported{Client: n.Client, source: &n.Client} }), err
}

// outvoted reports whether k others have contradicted the node's snapshot of a partition, or it has reported none.
func (n *reported) outvoted(p int) bool { return n.Starts[p].Next <= 0 || n.Outvoted[p].Next > 0 }

// holds reports whether the node is a holder of a partition. Every node holds the control topic.
func (n *reported) holds(conf meta.Config, p int) bool {
	return p >= len(conf.Holders) || conf.Holds(p, n.ID)
}

const (
	// readBudget is how long one node has in total to send what is compared. Writes may be waiting meanwhile.
	readBudget = 5 * time.Minute
	// readAttempts is how often a transfer is tried. Changes that cannot be read are given up, and one broken
	// connection must not decide that.
	readAttempts = 3
)

// withinBudget runs a transfer from the node, with retries, in what is left of its readBudget. So a node that stalls
// takes no time from the others.
func (n *reported) withinBudget(ctx context.Context, transfer func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, readBudget-n.spent)
	defer cancel()
	began := time.Now()
	defer func() { n.spent += time.Since(began) }()
	for attempt := 1; ; attempt++ {
		err := transfer(ctx)
		final := err == nil || errors.Is(err, recovery.ErrEmptyNode) || errors.Is(err, recovery.ErrOperatorKey)
		if final || attempt == readAttempts || !sleep.For(ctx, time.Second) {
			return err
		}
	}
}

// snapshot calls each with every chunk of the snapshot that the node has reported for a partition. It fails if the node
// sends anything else.
func (n *reported) snapshot(ctx context.Context, p dsv.Partition, each func(*metapb.Chunk) error) error {
	index := min(int(p), len(n.Starts)-1) // The control topic is the last.
	want := n.Starts[index].Sum[:]
	var lastKey []byte
	return n.source.Rows(ctx, recovery.Snapshot, p, func(chunk *metapb.Chunk) error {
		rest, ok := meta.VerifyChunk(chunk, want)
		if !ok {
			return errors.New("it is not the state that the node has reported")
		}
		want = rest
		// With a repeated key, or one of another partition, nodes would store other rows than the ones that are validated here.
		for _, row := range chunk.GetRows() {
			if !state.InSnapshot(p, row.GetKey()) || bytes.Compare(row.GetKey(), lastKey) <= 0 {
				return errors.New("it has a row twice, or one of another partition")
			}
			lastKey = row.GetKey()
		}
		return each(chunk)
	})
}

// readSnapshot calls each with the chunks of a snapshot that all of same have reported. It asks one node after the
// other until one has sent all chunks, so each may see a chunk more than once.
func readSnapshot(ctx context.Context, same []*reported, p dsv.Partition, each func(*metapb.Chunk) error) (err error) {
	for _, n := range same {
		err = n.withinBudget(ctx, func(ctx context.Context) error { return n.snapshot(ctx, p, each) })
		if err == nil {
			break
		}
	}
	return err
}

// newestChain returns the newest chain of CONFIGs that most nodes can follow, and its last CONFIG. Each CONFIG is signed
// with a key that the previous one names. So a node can only omit the last CONFIGs, or add one that the operator has
// signed but that never took effect, such as that of an abandoned log. A node with a different CONFIG at the same
// position cannot follow a chain. newestChain fails only if no node has a valid chain.
func newestChain(nodes []*reported, clusterID string) (configs []*metapb.Config, conf meta.Config, err error) {
	mostFollowers := 0
	for _, n := range nodes {
		chain, last, chainErr := meta.ReadChain(n.Configs, clusterID)
		if chainErr != nil {
			err = fmt.Errorf("%s: %w", n.ID, chainErr)
			continue
		}
		followers := lists.Count(nodes, func(other *reported) bool {
			length := len(other.Configs)
			return length <= len(n.Configs) && slices.EqualFunc(other.Configs, n.Configs[:length], bytes.Equal)
		})
		if cmp.Or(cmp.Compare(followers, mostFollowers), cmp.Compare(last.Epoch, conf.Epoch)) > 0 {
			configs, conf, mostFollowers = chain, last, followers
		}
	}
	if configs != nil {
		err = nil
	}
	return configs, conf, err
}

// countHolders returns how many of nodes are holders of a partition.
func countHolders(nodes []*reported, conf meta.Config, p int) int {
	return lists.Count(nodes, func(n *reported) bool { return n.holds(conf, p) })
}

// filter returns a new list of the nodes for which keep is true.
func filter(nodes []*reported, keep func(*reported) bool) []*reported {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *reported) bool { return !keep(n) })
}

// without returns a new list of the nodes that are not in excluded.
func without(nodes, excluded []*reported) []*reported {
	return filter(nodes, func(n *reported) bool { return !slices.Contains(excluded, n) })
}

// ids returns the names of nodes, for a message.
func ids(nodes []*reported) string {
	return strings.Join(lists.Map(nodes, func(n *reported) string { return string(n.ID) }), ", ")
}
