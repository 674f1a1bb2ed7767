package coordinator

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
)

// ReadWithLiar is a strict read that has already heard of a decided change at
// an offset that no log has.
func (c *Coordinator) ReadWithLiar(s *Session, path dsv.Path, d int64) (dsv.Secret, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	holders, err := c.rep.Holders(path.NS)
	if err != nil {
		return dsv.Secret{}, err
	}
	r := c.newQuorumRead(&query{path: path, by: s, verb: auth.Read, value: true, lookup: c.version(s, path, dsv.ReadOptions{})}, holders)
	r.decided = d
	defer r.close()
	if err := r.look(ctx); err != nil {
		return dsv.Secret{}, err
	}
	a, err := r.run(ctx)
	return a.value, err
}

// Signers is for how many callers this node can sign.
func (c *Coordinator) Signers() int {
	return c.signers.Len()
}
