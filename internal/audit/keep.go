package audit

// Records that have expired under a shorter Config.Keep are not lost when that grows. So a node remembers the value
// with which it last ran.

import (
	"encoding/binary"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
)

const (
	keepFile = "keep"
	// formerKeep is the default of the releases that wrote no keepFile.
	formerKeep = 90 * 24 * time.Hour
)

// keepState is the content of keepFile.
type keepState struct {
	Keep         time.Duration
	ExpiredUntil int64 // see auditpb.Response
}

// loadKeep finds out until when records have expired under an earlier Config.Keep.
func (l *Log) loadKeep() {
	content, err := l.loadSealed(keepFile, l.keys.all()...)
	if err != nil {
		return // Early expiries are then reported as losses.
	}
	before := keepState{Keep: formerKeep}
	_, err = binary.Decode(content, binary.BigEndian, &before)
	l.expiredUntil.Store(max(l.expiredUntil.Load(), before.ExpiredUntil))
	if before.Keep < l.cfg.Keep && !l.startedEmpty.Load() {
		l.saveKeep(time.Now().Add(-before.Keep).UnixMicro())
	} else if err != nil || before.Keep != l.cfg.Keep {
		l.saveKeep(0)
	}
}

// saveKeep notes that records up to a time have expired. After a failure, the next start decides again.
func (l *Log) saveKeep(expiredUntil int64) {
	state := keepState{Keep: l.cfg.Keep, ExpiredUntil: max(expiredUntil, l.expiredUntil.Load())}
	l.expiredUntil.Store(state.ExpiredUntil)
	_ = l.storeSealed(keepFile, l.keys.all()[0], crypt.Must(binary.Append(nil, binary.BigEndian, state)))
}
