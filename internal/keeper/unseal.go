package keeper

import (
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/shard"
)

// Split makes shares of the root key for people, of 33 bytes each: any need of
// them end a wait through Client.Unseal, fewer tell nothing. 2 <= need <= of <=
// 255. Every call makes shares of its own. The caller wipes them.
func (r *Root) Split(need, of int) ([][]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.key == nil {
		return nil, errors.New("keeper: the root key is wiped")
	}
	return shard.SplitKey(dsv.SecretOf(r.key.b), need, of)
}

// Unseal gives the root key to Obtain while that waits for the keepers. shares
// are as many as Root.Split was asked to need. The key has to fit check.Value;
// its shares for the keepers are of a generation after check.Generation.
func (c *Client) Unseal(shares [][]byte, check Check) error {
	key, err := shard.CombineKey(shares)
	if err != nil {
		return err
	}
	defer key.Wipe()
	s, err := splitKey(key.Reveal(), head{generation: check.Generation + 1, threshold: c.cfg.Threshold, cluster: c.cfg.Cluster, node: c.cfg.Node})
	if err != nil {
		return err
	}
	if s.key != check.Value {
		s.wipe()
		return errors.New("keeper: these shares make another root key than the one that the node's data is under")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.given.wipe()
	c.given = s
	return nil
}

// take returns the key that Unseal gave, nil if there is none. A keeper that has run all the time
// may hold a later generation than the node remembers. The new split comes after that one.
func (c *Client) take() (s *split, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, c.given = c.given, nil; s == nil || s.generation > c.newest {
		return s, nil
	}
	defer s.wipe()
	return s.again(min(c.newest, s.generation+maxSkip)+1, s.threshold)
}
