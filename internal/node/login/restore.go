package login

import (
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/node/replica"
)

// knownRestore caches the result of control.LastRestore while the CONFIG of one epoch is active.
type knownRestore struct {
	epoch uint64
	id    string
}

// lastRestore returns the id of the restore that this cluster comes from, or "". Children are signed for it, so a
// restore invalidates all earlier ones. It has to, since no backup has the notes that revoke them.
func (s *Service) lastRestore() (string, error) {
	epoch := s.partitions.ControlEpoch()
	if known := s.restore.Load(); known != nil && known.epoch == epoch {
		return known.id, nil
	}
	id, err := replica.Read(s.db, control.LastRestore)
	if err != nil {
		return "", err
	}
	s.restore.Store(&knownRestore{epoch, id})
	return id, nil
}
