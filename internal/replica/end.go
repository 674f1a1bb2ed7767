package replica

import (
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

// Lost reports whether this process does not go on with the log: its topics are gone, or each partition has stopped or ended.
func (r *Replica) Lost() bool {
	return r.cfg.Log.Gone() != "" || !slices.ContainsFunc(r.all(), func(p *part) bool { return p.diverged.Load() == nil && !r.ended(p.id, nil) })
}

// ErrEnded refuses a record after the end of a closed log: nobody would read it.
var ErrEnded = errors.New("replica: the log is closed")

// Ended reports whether this node has applied a partition to the end of a closed log. What came after
// it is in another log.
func (r *Replica) Ended(p dsv.Partition) bool { return r.ended(p, nil) }

// ended reports whether the log that this node reads ends in a partition before the next record.
// changed are CONFIGs that are applied, but not published yet.
func (r *Replica) ended(p dsv.Partition, changed map[dsv.Partition]meta.Config) bool {
	c := r.part(p).conf.Load()
	if newer, ok := changed[p]; ok {
		c = &newer
	}
	return c != nil && c.Closed && c.Generation == r.cfg.Log.Generation()
}

// leaveEnded leaves a closed log once every partition has ended, or stopped: from then on it is as if its
// topics were gone.
func (r *Replica) leaveEnded() {
	if r.Lost() && slices.ContainsFunc(r.all(), func(p *part) bool { return r.ended(p.id, nil) }) {
		r.cfg.Log.Leave()
	}
}
