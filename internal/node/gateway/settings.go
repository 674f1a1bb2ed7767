package gateway

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// SettingScope returns what settings have to be signed for. It needs no token, as all tokens may be lost.
func (a *AccessAdmin) SettingScope() (dsv.SettingScope, error) { return a.settings.SettingScope() }

// propagationTimeout is how long a change of a setting or a mount waits for reachable members to apply it.
const propagationTimeout = 2 * time.Second

// PutSetting appends a signed setting to the log. Every node verifies the signature when it applies the
// setting. PutSetting returns when all reachable members have applied it, and names the other members:
// a revoked token still works there. It refuses a setting that only adds rights if full disks would make it stop reads.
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
	revision, unknownID, err := a.settings.PutSetting(ctx, set, a.refuseIfReadsWouldStop)
	a.auditSetting(ctx, set, err)
	if err != nil {
		return dsv.SettingApplied{}, request.WithOp(err, q.Type, "")
	}
	ctx, stop := context.WithTimeout(ctx, propagationTimeout)
	defer stop()
	reports := a.askMembers(func(m dsv.NodeID) *wire.Info { return a.awaitSettings(ctx, m, revision) })
	out := dsv.SettingApplied{Missing: []dsv.NodeID{}, K: a.member.Quorum.K}
	for _, m := range a.partitions.Config().Members {
		if m == a.member.Node || hasSettings(reports[m], revision) {
			continue
		}
		out.Missing = append(out.Missing, m)
		if isFull(reports[m]) {
			out.Full = append(out.Full, m)
		}
	}
	out.StopsReads = a.readsNeed(out.Full, reports)
	if unknownID {
		detail := "no token has this id, and none can be made with it from now on"
		if len(out.Missing) > 0 {
			detail += fmt.Sprintf("; these nodes have not applied that: %v", out.Missing)
		}
		return dsv.SettingApplied{}, request.WithOp(dsv.E(dsv.KindNotFound, dsv.CodeNotFound, detail), q.Type, "")
	}
	return out, nil
}

// hasSettings reports whether a member has applied a revision of the settings, and follows the same log.
func hasSettings(report *wire.Info, revision uint64) bool {
	applied := report.GetSettings()
	return report != nil && !report.GetSettingsStopped() && applied >= revision && applied/dsv.LogPlaces == revision/dsv.LogPlaces
}

func isFull(report *wire.Info) bool {
	return replica.TooFullToApply(report.GetDiskFree(), report.GetDiskFloor())
}

// askMembers calls ask for all other members at once, and returns the reports that it gets.
func (a *AccessAdmin) askMembers(ask func(dsv.NodeID) *wire.Info) map[dsv.NodeID]*wire.Info {
	members := a.partitions.Config().Members
	answers := make([]*wire.Info, len(members))
	lists.Parallel(members, func(i int, m dsv.NodeID) {
		if m != a.member.Node {
			answers[i] = ask(m)
		}
	})
	reports := map[dsv.NodeID]*wire.Info{}
	for i, m := range members {
		reports[m] = answers[i]
	}
	return reports
}

// awaitSettings waits until a member has applied a revision of the settings, or cannot, or ctx ends. It returns the
// member's last report, or nil if there is none. All callers share one poll, because anybody can replay an old
// revocation.
func (a *AccessAdmin) awaitSettings(ctx context.Context, m dsv.NodeID, revision uint64) (report *wire.Info) {
	for ctx.Err() == nil {
		polled, err, _ := a.polls.Do(string(m), func() (any, error) {
			time.Sleep(10 * time.Millisecond)
			ctx, cancel := context.WithTimeout(context.Background(), propagationTimeout) // its first caller may hang up
			defer cancel()
			return a.peers.Info(ctx, m)
		})
		if err != nil {
			break
		}
		report = polled.(*wire.Info)
		if report.GetSettingsStopped() || report.GetSettings() >= revision {
			break
		}
	}
	return report
}

// diskPollTimeout is how long the members have to report their disks before a setting is appended.
const diskPollTimeout = 500 * time.Millisecond

// refuseIfReadsWouldStop returns an error if reads need members whose disks are too full to apply a setting. Such a
// member refuses all callers once it hears of one, because it cannot tell an addition from a revocation.
func (a *AccessAdmin) refuseIfReadsWouldStop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, diskPollTimeout)
	defer cancel()
	reports := a.askMembers(func(m dsv.NodeID) *wire.Info {
		report, _ := a.peers.Info(ctx, m) // A member that does not answer is not known to be full.
		return report
	})
	own := new(wire.Info)
	a.peers.Describe(own)
	reports[a.member.Node] = own
	full := lists.FilterMap(a.partitions.Config().Members, func(m dsv.NodeID) (dsv.NodeID, bool) {
		return m, isFull(reports[m])
	})
	switch {
	case a.readsNeed(full, reports):
		return dsv.E(dsv.KindDiskFull, dsv.CodeDiskFull, fmt.Sprintf("nothing was changed: the disks of %v are full, so this change would stop reads. "+
			"Make room first, or only take rights away: see docs/runbooks/disk-full.md", full))
	case slices.Contains(full, a.member.Node): // This node could not tell the outcome.
		return dsv.E(dsv.KindUnavailable, dsv.CodeDiskFull, fmt.Sprintf("the disk of %s is full: use another node, or make room", a.member.Node))
	}
	return nil
}

// readsNeed reports whether some partition has a holder among the given members, and fewer than k others that answer.
func (a *AccessAdmin) readsNeed(members []dsv.NodeID, reports map[dsv.NodeID]*wire.Info) bool {
	isNamed := func(m dsv.NodeID) bool { return slices.Contains(members, m) }
	remains := func(m dsv.NodeID) bool { return !isNamed(m) && (m == a.member.Node || reports[m] != nil) }
	return slices.ContainsFunc(a.partitions.Config().Holders, func(holders []dsv.NodeID) bool {
		return slices.ContainsFunc(holders, isNamed) && lists.Count(holders, remains) < a.member.Quorum.K
	})
}
