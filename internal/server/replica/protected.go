package replica

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Protected returns the protected prefixes by the newest CONFIG of any partition, so a control topic that lags hides
// none. The caller must not change them.
func (ps *partitions) Protected() dsv.Protected { return ps.newestConfig().Protected }

// checkProtection refuses a stage on the wrong side of the protected prefixes. conf is the CONFIG of the stage's epoch.
// This cannot be decided with the caller's rights, because the holder may reach that epoch only afterwards.
func (s *Shards) checkProtection(q StageRequest, conf *meta.Config) error {
	protected := s.parts.Protected()
	for _, o := range q.Msg.GetOps() {
		var err error
		switch {
		case q.EndToEnd && meta.HasShards(o.GetKind()):
			err = auth.CheckEndToEndValue(conf.Protected, q.NS)
		case q.EndToEnd:
		case o.GetKind() == metapb.OpKind_SET_LIMITS:
			err = auth.CheckOrdinaryTree(protected, auth.PrefixOf(q.NS))
		case o.GetKind() == metapb.OpKind_SET_MOUNT:
			err = auth.CheckOrdinary(protected, meta.MountPath(o))
		default:
			err = auth.CheckOrdinary(protected, q.NS)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkFetcher refuses an ordinary caller under a protected prefix. Call it after the snapshot is taken: a shard that
// was staged under the protection is then never judged by the list from before it.
func (s *Shards) checkFetcher(q FetchRequest) error {
	aboutMounts := q.Mounts && q.Path.Key.IsZero()
	if q.EndToEnd || aboutMounts {
		return nil
	}
	return auth.CheckOrdinary(s.parts.Protected(), q.Path.NS)
}
