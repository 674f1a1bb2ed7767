package coordinator

// Gateway is all that serves the requests which reach one node. It has no methods of its own.
type Gateway struct {
	*Coordinator
	*MountTable
	*AccessAdmin
	*AuditReader
	HistoryReader
}

// New assembles a gateway.
func New(cfg Config) *Gateway {
	c := newCoordinator(cfg)
	return &Gateway{
		HistoryReader: HistoryReader{c},

		Coordinator: c,
		MountTable:  newMountTable(cfg.Replica, cfg.Peers, c),
		AccessAdmin: &AccessAdmin{rep: cfg.Replica, peers: cfg.Peers, timeout: c.cfg.Timeout},
		AuditReader: &AuditReader{rep: cfg.Replica, peers: cfg.Peers, keep: cfg.AuditKeep},
	}
}
