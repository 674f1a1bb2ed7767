package recovery

import "slices"

// storedHeader is a Header as it is read. The backups of formats 4 to 6 keep the newest CONFIGs in lists of their own,
// if these only raise the level. Each list follows the one above it.
type storedHeader struct {
	Header
	Upgrades      [][]byte `json:"upgrades"`
	LaterUpgrades [][]byte `json:"later_upgrades"`
	UpgradesFrom8 [][]byte `json:"upgrades_from_8"`
}

// merged returns the Header with all its CONFIGs, which are not verified yet.
func (s storedHeader) merged() Header {
	s.Configs = slices.Concat(s.Configs, s.Upgrades, s.LaterUpgrades, s.UpgradesFrom8)
	return s.Header
}
