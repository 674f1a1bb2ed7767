package setup

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// fewestZones is how many zones it takes to survive the loss of one while none holds k shards.
const fewestZones = 3

// proposedQuorum returns the quorum of a topology that names none.
func (t *Topology) proposedQuorum() dsv.Quorum {
	nodes := t.Members()
	usual := quorumFor(len(nodes))
	repeatsID := len(slices.Compact(t.Members())) < len(nodes) // Check reports that.
	if repeatsID || t.Zones.Count(nodes) < fewestZones {
		return usual
	}
	return t.Zones.Choices(nodes, usual)[0].Quorum
}

// checkProposal refuses to take unasked a quorum that gives up something which the nodes would have without zones.
// A quorum never changes, so a warning afterwards would come too late.
func (t *Topology) checkProposal() error {
	q := t.Quorum
	usual := quorumFor(len(t.Nodes))
	var price string
	switch {
	case !t.Proposed:
		return nil
	case q.K < usual.K:
		price = fmt.Sprintf("%d nodes together can read secrets, instead of %d", q.K, usual.K)
	case q.W == q.N && usual.W < usual.N:
		price = "writes stop at each restart of a node"
	default:
		return nil
	}
	return dsv.Invalid("quorum", fmt.Sprintf("must be chosen: the proposed one loses no data if a zone is lost, but %s. "+
		"Accept it with --quorum %d,%d,%d or the topology's key quorum, choose another, or add nodes", price, q.N, q.K, q.W))
}

// printChoices shows the quorums that a new cluster could have on its zones, with the price of each.
func (d *Directory) printChoices(t *Topology) {
	nodes := t.Members()
	zones := t.Zones.Count(nodes)
	if zones < 2 {
		return
	}
	choices := t.Zones.Choices(nodes, quorumFor(len(nodes)))
	if taken := t.Zones.Evaluate(nodes, t.Quorum); !slices.Contains(choices, taken) {
		choices = append(choices, taken)
	}
	d.Printf("Quorums for %d nodes in %d zones. You cannot change the choice later:", len(nodes), zones)
	w := tabwriter.NewWriter(d.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "  N,K,W\tA ZONE IS DESTROYED\tA ZONE IS AWAY\tA NODE RESTARTS\tSECRETS ARE READ BY")
	for _, c := range choices {
		fmt.Fprintf(w, "  %d,%d,%d%s\t%s\t%s\t%s\t%d nodes%s\n", c.N, c.K, c.W, t.markOf(c),
			either(c.KeepsData, "nothing is lost", "DATA CAN BE LOST"),
			either(c.KeepsWriting, "writes go on", "writes stop"),
			either(c.SurvivesRestart(), "writes go on", "writes stop"),
			c.K, either(c.KeepsSecrecy, "", ", or ONE ZONE"))
	}
	_ = w.Flush()
	if zones <= fewestZones {
		d.Printf("To lose a zone without losing data or stopping writes, you need four zones. With three zones, put two nodes in each.")
	}
}

func (t *Topology) markOf(c placement.Choice) string {
	switch {
	case c.Quorum == t.Quorum && !t.Proposed:
		return " (yours)"
	case c.Quorum == t.proposedQuorum():
		return either(c.KeepsData, " (proposed)", " (default)")
	}
	return ""
}

func either(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

// Preview checks a topology, and writes to out what a new cluster of it would survive. It makes nothing.
func Preview(t Topology, out io.Writer) error {
	if err := t.Check(); err != nil {
		return err
	}
	if err := t.checkBackupSet(); err != nil {
		return err
	}
	if err := t.checkSeparation(); err != nil {
		return err
	}
	d := &Directory{Dir: "DIR", Topology: t, Out: out}
	d.printChoices(&t)
	d.printTolerance()
	conf := meta.Config{Q: t.Quorum, Members: t.Members(), Holders: t.firstHolders()}
	d.printDomains("Failure domains", t.layout(conf).Assess(placement.Faults{}))
	d.PrintBackupWarnings()
	d.Printf("nothing was made")
	return t.checkProposal()
}
