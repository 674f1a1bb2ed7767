package sim

import (
	"context"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/backup/extract"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func (s *trimStory) backupSet() extract.Set {
	top, err := setup.LoadTopology(s.lay.Topology())
	s.must(err)
	set := extract.Set{Backups: s.files, Fingerprint: top.Cluster.ID, Warn: s.t.Logf, Progress: func(extract.Progress) {}}
	for _, name := range []string{"person-1", "person-2"} {
		key, err := custodian.ReadKey(s.lay.CustodianKey(name))
		s.must(err)
		set.Keys = append(set.Keys, key)
	}
	return set
}

// extractAll checks the backups and extracts from them without a cluster. The function that it returns compares that
// with the cluster that was restored from them, and with what its rebuild has said.
func (s *trimStory) extractAll() (compare func(said string)) {
	ctx := context.Background()
	set := s.backupSet()
	report, err := set.Check(ctx, extract.Selection{})
	s.must(err)

	return func(said string) {
		if lost := strings.Count(said, "lost, since"); lost != report.Lost {
			s.t.Errorf("the check has %d lost versions, and the rebuild %d:\n%s", report.Lost, lost, said)
		}
		c, session, _ := s.session(0)
		for _, f := range report.Findings {
			named := strings.Contains(said, fmt.Sprintf("restored as destroyed: version %d of %s", f.Version, f.Secret))
			if f.Kind != extract.Changed && !named {
				s.t.Errorf("the rebuild does not say that %s:\n%s", f, said)
			}
			ns, key, _ := strings.Cut(f.Secret, ":")
			path, err := dsv.ParsePath(ns, key)
			s.must(err)
			got, _, extractErr := set.Secret(ctx, path, 0)
			want, readErr := c.Secrets.Get(ctx, session, path, dsv.ReadOptions{})
			if (extractErr == nil) != (readErr == nil) || got.Version != want.Version || !got.Value.Equal(want.Value) {
				s.t.Errorf("%s is extracted as %q (%v), and restored as %q (%v)",
					path, got.Value.Reveal(), extractErr, want.Value.Reveal(), readErr)
			}
		}
		if !report.Has(extract.Changed) {
			s.t.Errorf("the check has missed the writes between the backups: %+v", report)
		}
	}
}
