package recovery

import (
	"reflect"
	"slices"

	"github.com/dsvault/dsv/internal/meta"
)

// storedHeader is a Header in the form in which a backup stores it.
//
// A dsvctl refuses a backup whose Configs have a level that it does not know. So the newest CONFIGs are stored in
// separate fields if they only raise the level. An older dsvctl ignores those fields, and still checks the backup
// against the current members and keys. After any other change it could not do that, so Configs then has all CONFIGs,
// and the older dsvctl refuses the backup.
type storedHeader struct {
	Header
	Upgrades [][]byte `json:"upgrades,omitempty"` // the CONFIGs that follow Configs
	// LaterUpgrades follow Upgrades, and have levels above lastLevelInUpgrades.
	LaterUpgrades [][]byte `json:"later_upgrades,omitempty"`
	// UpgradesFrom8 follow LaterUpgrades, and have levels above lastLevelInLaterUpgrades.
	UpgradesFrom8 [][]byte `json:"upgrades_from_8,omitempty"`
}

// lastLevelInUpgrades is the level of release 0.4, whose dsvctl reads Upgrades and refuses a higher level there.
const lastLevelInUpgrades = 6

// lastLevelInLaterUpgrades is the same for release 0.5 and LaterUpgrades.
const lastLevelInLaterUpgrades = 7

// stored returns h as it is written.
func (h Header) stored() storedHeader {
	all := h.Configs
	firstLater := len(all)
	firstFrom8 := len(all)
	newest, _ := h.Config() // No reader accepts a faulty chain, wherever it is split.
	for len(h.Configs) > 1 {
		earlier := h.Configs[:len(h.Configs)-1]
		_, before, err := meta.ReadChain(earlier, h.ClusterID)
		if err != nil || !onlyRaisesLevel(before, newest) {
			break
		}
		if newest.Level > lastLevelInUpgrades {
			firstLater = len(earlier)
		}
		if newest.Level > lastLevelInLaterUpgrades {
			firstFrom8 = len(earlier)
		}
		h.Configs = earlier
		newest = before
	}
	return storedHeader{
		Header:        h,
		Upgrades:      all[len(h.Configs):firstLater],
		LaterUpgrades: all[firstLater:firstFrom8],
		UpgradesFrom8: all[firstFrom8:],
	}
}

// merged returns the Header with all its CONFIGs, which are not verified yet.
func (s storedHeader) merged() Header {
	s.Configs = slices.Concat(s.Configs, s.Upgrades, s.LaterUpgrades, s.UpgradesFrom8)
	return s.Header
}

// onlyRaisesLevel reports whether next is what dsvctl log upgrade makes of before.
func onlyRaisesLevel(before, next meta.Config) bool {
	if next.Level <= before.Level {
		return false
	}
	next.Level = before.Level
	next.Software = before.Software
	next.Epoch = before.Epoch
	next.Salt = before.Salt
	next.Sum = before.Sum
	next.Starts = before.Starts // Only the first CONFIG of a rebuilt log has them.
	return reflect.DeepEqual(before, next)
}
