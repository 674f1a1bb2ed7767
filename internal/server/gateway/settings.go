package gateway

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/server/replica"
)

// SettingScope returns what settings have to be signed for. It needs no token, as all tokens may be lost.
func (a *AccessAdmin) SettingScope() (dsv.SettingScope, error) { return a.settings.SettingScope() }

// propagationTimeout is how long a change of a setting or a mount waits for reachable members to apply it.
const propagationTimeout = 2 * time.Second

// PutSetting appends a signed setting to the log. Every node verifies the signature when it applies the
// setting. PutSetting returns when all reachable members have applied it, and names the other members:
// a revoked token still works there.
func (a *AccessAdmin) PutSetting(ctx context.Context, q dsv.Setting) (dsv.SettingApplied, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	set := &metapb.Setting{
		Type:      q.Type,
		Id:        q.ID,
		Revision:  q.Revision,
		Value:     q.Value,
		Author:    q.Author,
		Signature: q.Signature,
	}
	revision, unknownID, err := a.settings.PutSetting(ctx, set)
	a.auditSetting(ctx, set, err)
	if err != nil {
		return dsv.SettingApplied{}, request.WithOp(err, q.Type, "")
	}
	ctx, stop := context.WithTimeout(ctx, propagationTimeout)
	defer stop()
	members := append([]dsv.NodeID{}, a.partitions.Config().Members...) // sorted
	lists.Parallel(members, func(i int, m dsv.NodeID) {
		if m == a.member.Node || a.awaitSettings(ctx, m, revision) {
			members[i] = ""
		}
	})
	out := dsv.SettingApplied{Missing: slices.DeleteFunc(members, func(m dsv.NodeID) bool { return m == "" })}
	out.K = a.member.Quorum.K
	if unknownID {
		detail := "no token has this id, and none can be made with it from now on"
		if len(out.Missing) > 0 {
			detail += fmt.Sprintf("; these nodes have not applied that: %v", out.Missing)
		}
		return dsv.SettingApplied{}, request.WithOp(dsv.E(dsv.KindNotFound, dsv.CodeNotFound, detail), q.Type, "")
	}
	return out, nil
}

// awaitSettings waits until a member has applied a revision of the settings. It returns false if the member cannot be
// reached or ctx ends. All callers share one poll, because anybody can replay an old revocation.
func (a *AccessAdmin) awaitSettings(ctx context.Context, m dsv.NodeID, revision uint64) bool {
	for ctx.Err() == nil {
		reported, err, _ := a.polls.Do(string(m), func() (any, error) {
			time.Sleep(10 * time.Millisecond)
			ctx, cancel := context.WithTimeout(context.Background(), propagationTimeout) // its first caller may hang up
			defer cancel()
			info, err := a.peers.Info(ctx, m)
			if info.GetSettingsStopped() {
				err = replica.ErrStopped
			}
			return info.GetSettings(), err
		})
		if err != nil {
			return false
		}
		applied := reported.(uint64)
		if applied >= revision {
			return applied/dsv.LogPlaces == revision/dsv.LogPlaces // Otherwise the member follows another log.
		}
	}
	return false
}
