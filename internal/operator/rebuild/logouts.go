package rebuild

import (
	"maps"
	"slices"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// logoutsDiff finds the logouts that a base snapshot of the settings lacks.
type logoutsDiff struct {
	revisions map[string]uint64            // of the base's logouts, by id
	lacked    map[string]auth.LogoutTarget // by id
}

func newLogoutsDiff() logoutsDiff {
	return logoutsDiff{revisions: map[string]uint64{}, lacked: map[string]auth.LogoutTarget{}}
}

func (d logoutsDiff) base(row *metapb.Row) {
	if logout := control.ReadLogoutRow(row); logout != nil {
		d.revisions[logout.GetId()] = logout.GetRevision()
	}
}

// lacks returns the name of the logout in another snapshot's row, if it is later than the base's.
func (d logoutsDiff) lacks(row *metapb.Row) (name string, lacked bool) {
	logout := control.ReadLogoutRow(row)
	if logout == nil || logout.GetRevision() <= d.revisions[logout.GetId()] {
		return "", false
	}
	d.lacked[logout.GetId()] = auth.TargetOf(logout)
	return logoutName(auth.TargetOf(logout)), true
}

// repetition is a new logout that follows the base's last one, in the place of one that the base lacks.
type repetition struct {
	name    string
	setting *auth.Setting
}

func (d logoutsDiff) repetitions() (list []repetition) {
	for _, id := range slices.Sorted(maps.Keys(d.lacked)) {
		if s, err := auth.LogoutSetting(d.lacked[id], d.revisions[id]); err == nil { // ReadLogoutRow has checked the target.
			list = append(list, repetition{logoutName(d.lacked[id]), s})
		}
	}
	return list
}

func logoutName(target auth.LogoutTarget) string { return "the logout of " + target.String() }

// repeatLogouts has the new log repeat the logouts that only rivals know, and returns the changes that are still lost.
// A forged one costs its target no more than a login.
func (b *rebuild) repeatLogouts(l losses) []string {
	repeated := map[string]bool{}
	for _, r := range l.logouts {
		b.printf("kept, although only %s reported it: %s", ids(l.rivals), r.name)
		b.revocations = append(b.revocations, r.setting)
		repeated[changeOf(r.name)] = true
	}
	return slices.DeleteFunc(slices.Clone(l.changes), func(change string) bool { return repeated[change] })
}
