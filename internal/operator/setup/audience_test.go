package setup

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/meta"
)

func TestTheFirstConfigDecidesTheAudience(t *testing.T) {
	for _, asked := range []string{"", dsv.SharedAudience} {
		top := Topology{
			Cluster: config.ClusterConfig{Name: "prod"}, Audience: asked, Quorum: dsv.Quorum{N: 3, K: 2, W: 3},
			Log: config.LogConfig{Partitions: 1}, Nodes: []Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}},
		}
		keys := NewKeys(&top)
		if err := top.SignFirstConfig(keys); err != nil {
			t.Fatal(err)
		}
		want, stored := asked, ""
		if asked == "" {
			want = dsv.ClusterAudience(top.Cluster.ID)
			stored = want
		}
		if top.clusterAudience() != want || top.storedAudience() != stored {
			t.Errorf("asked for %q, the cluster has %q, and its file %q", asked, top.clusterAudience(), top.storedAudience())
		}

		_, first, _ := top.firstConfig()
		next := first
		next.OwnAudience = !first.OwnAudience
		record, err := next.Sign(signer(keys.Operators[0]), first)
		if accepted, void := meta.Accept(first, record); err != nil || void != "" || accepted.Audience() != want {
			t.Errorf("the next CONFIG has the audience %q: %s, %v", accepted.Audience(), void, err)
		}

		top.Audience = "dsv-0123456789ab"
		faults := new(config.Faults)
		if top.checkAudience(faults); faults.Err("topology", "") == nil {
			t.Errorf("the file can change the audience %s", want)
		}
		if top.Config = ""; top.checkNewAudience() == nil {
			t.Error("a new cluster can take the audience of another")
		}
	}
}
