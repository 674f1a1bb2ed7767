package dsv

// Kinds of failure domains.
const (
	DomainZone     = "zone"     // The configuration names it.
	DomainDatabase = "database" // It is a server with the stores of several nodes.
)

// What the loss of a failure domain can cost.
const (
	CostWrites     = "writes"      // Some secrets cannot be written while the domain is away.
	CostReads      = "reads"       // Some secrets cannot be read while it is away.
	CostUnsealing  = "unsealing"   // A node that restarts meanwhile needs the key custodians.
	CostRecentData = "recent-data" // Acknowledged writes that have not reached all holders can be lost with its disks.
	CostData       = "data"        // Secrets of any age can be lost with its disks.
)

// What a failure domain can expose to whoever controls it.
const (
	ExposesSecrets  = "secrets"   // It holds k shards of some secrets.
	ExposesRootKeys = "root-keys" // It has enough keepers to unseal a node.
)

// Domain is a failure domain: nodes and keepers that may fail together. Its costs leave out Kafka's brokers.
type Domain struct {
	Kind    string   `json:"kind"` // DomainZone or DomainDatabase
	Name    string   `json:"name"`
	Nodes   []NodeID `json:"nodes,omitempty"`
	Keepers []NodeID `json:"keepers,omitempty"`
	Shards  int      `json:"shards"`  // the most that it holds of one version
	Costs   []string `json:"costs"`   // CostWrites, …; empty if the cluster can do without the domain
	Exposes []string `json:"exposes"` // ExposesSecrets, ExposesRootKeys
}
