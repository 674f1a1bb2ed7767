package core

import (
	"crypto/ed25519"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// ActivateConfig signs the next CONFIG and appends it to the given partitions.
func (c *Cluster) ActivateConfig(next meta.Config, to ...dsv.Partition) {
	c.T.Helper()
	pb, err := next.Sign(c.Operator, c.conf)
	c.Must(err)
	for _, p := range to {
		c.Append(p, &metapb.Record{Body: &metapb.Record_Config{Config: pb}})
	}
	c.conf = next
}

// ConfigWithMember returns the newest CONFIG with one more member.
func (c *Cluster) ConfigWithMember(n *Node) meta.Config {
	return c.conf.AddMember(n.ID, c.memberKey(n.ID).Public().(ed25519.PublicKey))
}
