package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/recovery"
)

// nextLog is where a log that is made anew would be: where the configuration file has it now. If the
// file has a fault, it returns that, and the place of the present log.
func (n *Node) nextLog() (commitlog.Config, error) {
	file, err := n.world.Config()
	if err != nil {
		return n.logClient, err
	}
	lc, _, err := file.LogClient(n.id)
	if err != nil {
		return n.logClient, err
	}
	return n.withKeys(lc), nil
}

// tellNextLog answers rescue.Node.NextLog. This node has to start again for a new log.
func (n *Node) tellNextLog(generation int) (r recovery.Report, err error) {
	lc, err := n.nextLog()
	if err = cmp.Or(err, n.lookAtFiles()); err != nil {
		return r, err
	}
	if n.diskless() {
		return r, errors.New(`its store is gone: see "A store was deleted" in docs/OPERATIONS.md`)
	} else if why := n.refusal(); why != "" {
		return r, errors.New("it " + why)
	}
	ctx, cancel := context.WithTimeout(context.Background(), connectFor)
	defer cancel()
	if _, err := commitlog.Generations(ctx, lc); err != nil {
		return r, fmt.Errorf("it does not reach %s: %w", strings.Join(lc.Brokers, ","), err)
	}
	if lc.Generation = generation; generation > 0 {
		l, err := commitlog.Open(ctx, lc)
		_ = l.Close()                             // it may be nil
		if errors.Is(err, commitlog.ErrRefused) { // nothing else counts: a broker that hides the topics must not keep the old log open
			return r, err
		}
	}
	return recovery.Report{Brokers: lc.Brokers, Topics: lc.Cluster}, nil
}
