package main

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

// check is the verdict on a case. Values are read when nothing is staged any more: no write can take effect later.
func (s *stage) check(ctx context.Context) error {
	for _, hit := range s.armed {
		if err := hit(); err != nil {
			return err
		}
	}
	if err := within(ctx, func() error { return s.whole(ctx, -1) }); err != nil {
		return err
	}
	var strict ledger.Ledger
	for _, w := range s.ledger.Writes() {
		switch answer := statusOf(w); {
		case answer == "500" && !s.no500:
			w.Result = ledger.Unanswered
		case answer != "2xx" && answer != "none" && answer != "503" && answer != "504":
			w.Result = ledger.Unexpected
		}
		strict.Add(w)
	}
	report, err := ledger.Check(ctx, &strict, s.at, ledger.Options{Timeout: *patience, Shards: true})
	if err != nil {
		return err
	}
	for _, w := range report.Writes {
		if statusOf(w) == "504" && w.Result == ledger.Refused && w.Outcome.State != dsv.Expired {
			return fmt.Errorf("a put has neither been committed nor expired: %+v", w.Outcome)
		}
	}
	s.shards += int64(report.Versions)
	return within(ctx, func() error { return s.whole(ctx, s.shards) })
}

// whole returns nil if all nodes are at rest with the same digests, and have so many shards, unless that is -1.
func (s *stage) whole(ctx context.Context, shards int64) error {
	all, err := cluster.CheckInSync(ctx, s.at)
	if err != nil {
		return err
	}
	for _, st := range all {
		if own := cluster.SelfStatus(st); shards >= 0 && own.Shards != shards {
			return fmt.Errorf("%s has %d shards of %d versions", st.Node, own.Shards, shards)
		}
		for p, at := range st.Partitions {
			if at.Digest == "" || at.Digest != all[0].Partitions[p].Digest {
				return fmt.Errorf("partition %d has the digest %q on %s, and %q on n1", p, at.Digest, st.Node, all[0].Partitions[p].Digest)
			}
		}
	}
	return nil
}

// answers returns the HTTP status of each write of the case.
func (s *stage) answers() (statuses []string) {
	for _, w := range s.ledger.Writes() {
		statuses = append(statuses, statusOf(w))
	}
	return statuses
}

func statusOf(w ledger.Write) string {
	switch e := dsv.AsError(w.Err); {
	case w.Err == nil:
		return "2xx"
	case e.Code == client.CodeUnreachable:
		return "none"
	default:
		return fmt.Sprint(e.Kind.Status())
	}
}
