package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/dsvault/dsv/internal/operator/bundle"
)

// bundledSettings returns the server.properties in the bundle of broker i (from 1). Only its paths are changed.
func (c *Cluster) bundledSettings(i int, dataDir string) ([]byte, error) {
	host, _ := c.opt.Machine.Of(fmt.Sprint("b", i))
	f, err := os.Open(c.lay.Bundle(host))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := bundle.Decode(f)
	if err != nil {
		return nil, err
	}
	paths := strings.NewReplacer(bundle.BrokerFolder, c.lay.Broker(), bundle.BrokerDataDir, dataDir)
	return []byte(paths.Replace(string(b.Folders[bundle.Broker][bundle.PropertiesFile]))), nil
}

// allowNodes creates the ACL that brokers with such settings need.
func (c *Cluster) allowNodes(ctx context.Context) error {
	admin, err := c.kafka.Admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	return admin.AllowNodes(ctx, c.topo.Cluster.Name+".")
}
