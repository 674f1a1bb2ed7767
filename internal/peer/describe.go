package peer

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// SetStatus sets in m what a node tells of its keys, files and disk, and that it stops.
func SetStatus(m *dsv.MemberStatus, i *wire.Info) {
	m.KeyAtRisk, m.StaleKeepers, m.DiskFree, m.DiskFloor = i.KeyAtRisk, i.StaleKeepers, i.DiskFree, i.DiskFloor
	m.People, m.Trusts, m.Keepers = fmt.Sprintf("%.40s", i.People), fmt.Sprintf("%.40s", i.Trusts), fmt.Sprintf("%.1000s", i.Keepers)
	m.KeeperAlarm, m.Unreadable = i.KeeperAlarm, i.Unreadable
	if i.Stopping {
		m.State = "stopping"
	}
	if i.Diskless {
		m.State = "diskless"
	}
	if i.Warning != "" {
		m.MustRun = []string{fmt.Sprintf("it %.300s", i.Warning)}
	}
}
