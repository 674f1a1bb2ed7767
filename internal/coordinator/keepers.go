package coordinator

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/proof"
)

// Command is a request that changes no setting and needs an administrator. It is signed for this
// node's store and one connection, so nobody can use it elsewhere or again.
type Command struct {
	Author     string // the id of the administrator's token
	Signature  []byte
	Connection []byte // 32 bytes of the exporter of its TLS connection
	Text       []byte // what is to be done
}

// Reshare has this node's root key split anew for other keepers or another threshold.
func (c *Coordinator) Reshare(ctx context.Context, m Command, k dsv.KeeperSet) error {
	if err := c.judge(m); err != nil {
		return err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	return withOp(c.cfg.Reshare(ctx, k), "keepers reshare", "")
}

// Rotate has this node start again with a new root key and an empty store, if the cluster can do
// without it for now.
func (c *Coordinator) Rotate(ctx context.Context, m Command) error {
	if err := c.judge(m); err != nil {
		return err
	}
	return c.cfg.Rotate(func() []string {
		st, err := c.status(ctx)
		if err != nil {
			return []string{err.Error()}
		}
		return st.Members[0].MustRun
	})
}

func (c *Coordinator) judge(m Command) error {
	store := c.rep.StoreID()
	return c.rep.JudgeAdmin(m.Author, func(key []byte) bool {
		return proof.Verify(key, m.Signature, proof.Command, c.rep.ClusterID(), store[:], m.Connection, m.Text)
	})
}
