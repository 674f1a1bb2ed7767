package setup

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
)

// clusterAudience returns the audience that the first CONFIG gives the cluster, or "" if the topology has none.
func (t *Topology) clusterAudience() string {
	_, first, err := t.firstConfig()
	if err != nil {
		return ""
	}
	return first.Audience()
}

// storedAudience returns Audience as the directory's file has it. The file of a cluster with the shared audience lacks
// the key, so that the release before can read it.
func (t *Topology) storedAudience() string {
	switch audience := t.clusterAudience(); audience {
	case "":
		return t.Audience
	case dsv.SharedAudience:
		return ""
	default:
		return audience
	}
}

// checkAudience refuses an audience other than that of the first CONFIG.
func (t *Topology) checkAudience(f *config.Faults) {
	if has := t.clusterAudience(); t.Audience != "" && has != "" && t.Audience != has {
		f.Add("audience", "cannot be changed: this cluster's is %s", has)
	}
}

// checkNewAudience refuses an audience that a new cluster would not get.
func (t *Topology) checkNewAudience() error {
	if t.Audience == "" || t.Audience == dsv.SharedAudience || t.Config != "" {
		return nil
	}
	return dsv.Invalid("audience", "cannot be chosen: leave it out of the topology, and the cluster gets its own")
}

// printAudience prints the setting that the clients of a cluster with its own audience need to log in.
func (d *Directory) printAudience() {
	if audience := d.Topology.clusterAudience(); dsv.IsClusterAudience(audience) {
		d.Printf("\nJobs, pods and people log in with JWTs for this cluster's audience, which %s has too:\n  DSV_AUDIENCE=%s", TopologyFile, audience)
	}
}
