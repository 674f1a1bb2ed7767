package rebuild

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"io"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
)

// directoryOf is a command for a cluster, in a directory that remembers nothing.
func directoryOf(cluster string) *setup.Directory {
	r := new(setup.Directory)
	r.Topology.Cluster.ID, r.Topology.Quorum.K = cluster, 3
	return r
}

func moveLog(ctx context.Context, dir, with string, brokers []string, out io.Writer) error {
	return setuptest.RunWithKey(dir, with, out, func(r *setup.Directory, key ed25519.PrivateKey) error {
		return Move(ctx, r, key, brokers, Options{})
	})
}

// rebuildIn returns a plain rebuild in the directory of r.
func rebuildIn(r *setup.Directory) *rebuild { return &rebuild{dir: r} }

func nodeAtFirstConfig(r *setup.Directory) []*reported {
	first, _ := base64.StdEncoding.DecodeString(r.Topology.Config)
	return []*reported{{Report: recovery.Report{Configs: [][]byte{first}, Starts: make([]meta.LogStart, r.Topology.Log.Partitions+1)}}}
}
