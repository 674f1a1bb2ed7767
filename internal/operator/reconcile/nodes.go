package reconcile

import (
	"bytes"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// askTime bounds the questions to a node, so that a compromised one cannot delay its own removal.
const askTime = 3 * time.Second

// chain is a verified sequence of CONFIGs.
type chain struct {
	configs []*metapb.Config
	newest  meta.Config
}

// readChain verifies CONFIGs as those of whichever cluster the first one founds. It returns the zero chain for a fault.
func readChain(encoded [][]byte) chain {
	first := new(metapb.Config)
	if len(encoded) == 0 || proto.Unmarshal(encoded[0], first) != nil {
		return chain{}
	}
	configs, newest, err := meta.ReadChain(encoded, meta.Fingerprints([]*metapb.Config{first})[0])
	if err != nil {
		return chain{}
	}
	return chain{configs, newest}
}

func (c chain) continues(earlier chain) bool { return setup.ChainContinues(c.configs, earlier.configs) }

// answer is what the peer at a node's address has shown.
type answer struct {
	id dsv.NodeID
	// key is the member key that it has proved.
	key []byte
	// shown is the certificate that it shows to clients.
	shown *x509.Certificate
	chain
}

// provesOwnChain reports whether the peer has the key that its own CONFIGs name for the node.
func (a answer) provesOwnChain() bool {
	return a.key != nil && bytes.Equal(a.key, a.newest.KeyOf(a.id))
}

func ask(ctx context.Context, members []config.Member) []answer {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answers := make([]answer, len(members))
	lists.Parallel(members, func(i int, m config.Member) {
		var handshake sync.WaitGroup
		var shown []*x509.Certificate
		handshake.Go(func() { shown, _ = machine.Shown(ctx, m.API) })
		key, configs, _ := membership.AskConfigs(ctx, m.API) // A node that is off or sealed tells nothing.
		handshake.Wait()
		answers[i] = answer{id: m.ID, key: key, chain: readChain(configs)}
		if len(shown) > 0 {
			answers[i].shown = shown[0]
		}
	})
	return answers
}

// confirmedChain returns the longest chain that k of the witnesses have reached, or all of them if they are fewer.
func confirmedChain(witnesses []answer, k int) (best chain) {
	for _, w := range witnesses {
		reached := lists.Count(witnesses, func(other answer) bool { return other.continues(w.chain) })
		if reached >= min(k, len(witnesses)) && len(w.configs) > len(best.configs) {
			best = w.chain
		}
	}
	return best
}

func idsOf(answers []answer) string {
	return strings.Join(lists.Map(answers, func(a answer) string { return string(a.id) }), ", ")
}

func (c *comparison) nodesWhere(wanted func(answer) bool) []answer {
	return lists.FilterMap(c.nodes, func(a answer) (answer, bool) { return a, wanted(a) })
}

func (c *comparison) knownChain() (known chain, err error) {
	known.configs, known.newest, err = c.dir.KnownConfigs()
	return known, err
}

// compareNodes refuses the directory of another cluster, and takes over the CONFIGs and the members.
func (c *comparison) compareNodes(ctx context.Context) error {
	known, err := c.knownChain()
	if err != nil {
		return err
	}
	c.nodes = ask(ctx, c.dir.UncompromisedMembers())
	if err := c.checkSameCluster(known); err != nil {
		return err
	}
	if err := c.checkShownCertificates(); err != nil {
		return err
	}
	confirmed := confirmedChain(c.nodesWhere(func(a answer) bool { return c.isWitness(a, known) }), c.k())
	fingerprint := c.dir.Topology.Fingerprint
	hasFingerprint := fingerprint == "" || slices.Contains(meta.Fingerprints(confirmed.configs), fingerprint)
	if len(confirmed.configs) > len(known.configs) && confirmed.continues(known) && hasFingerprint {
		if err := c.adoptConfigs(confirmed); err != nil {
			return err
		}
		known = confirmed
	}
	if len(confirmed.configs) == 0 || !known.continues(confirmed) { // Package configlog tells how to mend a fork.
		return nil
	}
	return c.adoptMembers(ctx, confirmed, known)
}

func (c *comparison) provesKnownKey(a answer, known chain) bool {
	return a.key != nil && bytes.Equal(a.key, c.dir.KeyOfMember(a.id, known.configs, known.newest))
}

// isWitness reports whether a node's CONFIGs count. Its key may be one that the directory has yet to learn, but never
// one that the directory knows as replaced.
func (c *comparison) isWitness(a answer, known chain) bool {
	hasLaterKey := len(known.configs) > 0 && a.continues(known) && a.provesOwnChain()
	return a.newest.ClusterID == c.dir.Topology.Cluster.ID && (c.provesKnownKey(a, known) || hasLaterKey)
}

// checkSameCluster refuses if k nodes are of another cluster. One for practice has the id of its original.
func (c *comparison) checkSameCluster(known chain) error {
	foreign := c.nodesWhere(func(a answer) bool {
		isTwin := a.newest.IsPractice() != known.newest.IsPractice() && !c.provesKnownKey(a, known)
		return len(a.configs) > 0 && (a.newest.ClusterID != c.dir.Topology.Cluster.ID || isTwin)
	})
	if len(foreign) < c.k() {
		return nil
	}
	return c.refuse("is the directory of another cluster than the one that answers as " + idsOf(foreign))
}

// checkShownCertificates refuses if k nodes serve with certificates from a CA that the directory never had, and keeps
// a CA that is in use from being dropped.
func (c *comparison) checkShownCertificates() error {
	trusted := c.authorities()
	ever := slices.Concat(trusted, c.earlierAuthorities())
	unknown := c.nodesWhere(func(a answer) bool {
		return a.shown != nil && machine.IsIssuedFor(a.shown, c.dir.Topology.Cluster.Name) && ever.IssuerOf(a.shown) == nil
	})
	if len(unknown) >= c.k() {
		return c.refuse("lacks the key of the certificate authority that " + idsOf(unknown) + " use")
	}
	if !c.DropsAuthority || len(trusted) == 0 {
		return nil
	}
	depending := c.nodesWhere(func(a answer) bool { return trusted[1:].IssuerOf(a.shown) != nil && machine.IsCurrent(a.shown) })
	if len(depending) == 0 {
		return nil
	}
	return failure.Conflict(c.dir.Layout().CACert(), fmt.Sprintf("must keep the older CA, since the certificates of %s are from it: "+
		"run dsvctl certs renew --push first", idsOf(depending)))
}

func (c *comparison) adoptConfigs(confirmed chain) error {
	err := c.edit(func(d *setup.Directory) error {
		if err := d.RememberConfigs(confirmed.configs); err != nil {
			return err
		}
		return d.UpdateTopology(confirmed.configs, confirmed.newest)
	})
	if err == nil {
		c.Printf("%s has taken over the cluster's configuration number %d", c.dir.Dir, confirmed.newest.Epoch)
	}
	return err
}
