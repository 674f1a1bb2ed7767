package replica

import (
	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
)

// prepareCacheSize is how many of the newest PREPAREs are kept. Each has meta.MaxGroupedPrepare bytes at most.
const prepareCacheSize = 512

// prepareCache keeps the PREPAREs of staged groups, so that the applier need not decode and hash them again.
type prepareCache struct {
	byBytes *lru.Cache[string, *meta.Prepare]
}

func newPrepareCache() prepareCache {
	return prepareCache{crypt.Must(lru.New[string, *meta.Prepare](prepareCacheSize))}
}

func (ps prepareCache) remember(p *meta.Prepare) { ps.byBytes.Add(string(p.Bytes), p) }

// read is meta.DecodePrepare with the cache in front. The result may be shared, and must not be changed.
func (ps prepareCache) read(b []byte) *meta.Prepare {
	if p, ok := ps.byBytes.Peek(string(b)); ok {
		return p
	}
	return meta.DecodePrepare(b)
}
