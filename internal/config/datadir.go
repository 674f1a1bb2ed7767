package config

// The files of a data directory that dsvctl reads too.
const (
	RootCheckFile = "root.check"   // It exists from the node's first start on.
	KeepersFile   = "keepers.yaml" // It has a dsv.KeeperSet, which overrides Config.Keepers.
	RosterFile    = "members.yaml" // It has a custodian.Roster.
)
