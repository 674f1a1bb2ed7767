package compat

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// exposedCopy stands for a secret that an import has brought from a cluster with a compromised node.
const exposedCopy = "NS/copy:EXPOSED"

// writeTrails moves a secret with the dsvctl in bin, and leaves what an import from another cluster would: limits with
// a sync mark, and a version that a compromise has exposed. The API does that without a second cluster and a compromise.
func (written *sample) writeTrails(t *testing.T, s site, bin string) {
	t.Helper()
	ctl := written.commands(t, s, bin)
	ctl("moved", "secret put NS:MOVED -")
	ctl("", "secret move NS:MOVED NS/new:MOVED --yes")
	written.values[written.namespace+"/new:MOVED"] = []string{"moved"}

	c := s.client(t, s.lay.Token(), s.endpoints...)
	path := written.path(t, exposedCopy)
	_, err := c.SetLimits(t.Context(), path.NS, dsv.LimitsChange{MaxVersions: new(int64(5)), SyncMark: "first"}, nil)
	must(t, err)
	version := dsv.ImportedVersion{Version: 1, Last: true, Exposure: dsv.ExposureNear, Intervals: []dsv.Interval{{From: dsv.TimeOf(1)}}}
	_, err = c.Import(t.Context(), path, dsv.Op{Value: dsv.SecretOf([]byte("exposed")), Import: &version}, nil)
	must(t, err)
	written.values[path.String()] = []string{"exposed"}
}

// checkTrails fails the test unless the site tells what became of the sample's lost names, and all has the import's marks.
func (written sample) checkTrails(t *testing.T, s site, all content) {
	t.Helper()
	c := s.client(t, s.lay.Token(), s.endpoints...)
	expectGone(t, c, written.path(t, "NS:MOVED"), dsv.GoneMoved, written.namespace+"/new:MOVED")
	expectGone(t, c, written.path(t, "NS:PURGED"), dsv.GonePurged, "")
	expectGone(t, c, written.path(t, "NS/below:WHOLLY"), dsv.GoneDestroyed, "")

	path := written.path(t, exposedCopy)
	if copied := all.Secrets[path.String()]; !copied.Listed.Stolen || copied.Versions[0].Exposure != dsv.ExposureNear {
		t.Errorf("%s has lost the mark of its theft: %+v", path, copied)
	}
	if limits := all.Limits[path.NS.String()]; limits.SyncMark != "first" {
		t.Errorf("the limits of the copy are %+v", limits)
	}
}

// continueImport checks that an importer may change the limits that an import has set, and no others.
func (written sample) continueImport(t *testing.T, s site) {
	c := s.client(t, s.lay.Token(), s.endpoints...)
	change := dsv.LimitsChange{MaxVersions: new(int64(6)), SyncMark: "second"}
	if _, err := c.SetLimits(t.Context(), written.path(t, exposedCopy).NS, change, nil); err != nil {
		t.Errorf("the change of the copy's limits gives: %v", err)
	}
	if _, err := c.SetLimits(t.Context(), written.path(t, "NS/limited:TRIMMED").NS, change, nil); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("the change of a user's limits gives: %v", err)
	}
}

// expectGone fails the test unless a read of path says why it has no value, and for a move where the secret is now.
func expectGone(t *testing.T, c *client.Client, path dsv.Path, gone dsv.Gone, movedTo string) {
	t.Helper()
	_, err := c.Get(t.Context(), path, nil)
	if e := dsv.AsError(err); e == nil || e.Gone != gone || e.MovedTo != movedTo {
		t.Errorf("%s %s, and a read gives: %v", path, gone.Phrase(movedTo), err)
	}
}
