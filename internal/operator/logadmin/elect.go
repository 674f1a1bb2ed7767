package logadmin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/watchdog"
)

// ElectionTimeout is how long ElectLeaders should be given, since the brokers may still be starting.
const ElectionTimeout = 2 * time.Minute

// Elect is commitlog.Admin.Elect with the operator's certificate. It needs neither the nodes nor an operator key.
func Elect(ctx context.Context, d *setup.Directory, newest bool) error {
	admin, err := d.KafkaAdmin()
	if err != nil {
		return err
	}
	defer admin.Close()
	return elect(ctx, admin, d.Topology.Log.Brokers, newest, d.Out)
}

// ElectAsBroker is Elect with the settings and the certificate in the folder of an installed broker.
func ElectAsBroker(ctx context.Context, folder string, newest bool, out io.Writer) error {
	broker, err := watchdog.LoadBroker(folder)
	if err != nil {
		return err
	}
	admin, err := broker.Admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	return elect(ctx, admin, broker.Addresses, newest, out)
}

func elect(ctx context.Context, admin *commitlog.Admin, brokers []string, newest bool, out io.Writer) error {
	fmt.Fprintf(out, "log   asking %s\n", strings.Join(brokers, ", "))
	err := admin.Elect(ctx, newest, func(e commitlog.Election) {
		verdict := "which has all acknowledged records"
		if !e.Proven {
			verdict = "which followed the most recent leader. WARNING: it may not have all acknowledged records"
		}
		fmt.Fprintf(out, "log   %s, partition %d: elected broker %d, %s\n", e.Topic, e.Partition, e.Leader, verdict)
	})
	if err != nil {
		return electionError(err)
	}
	fmt.Fprintln(out, "log   every partition has a leader, and takes writes")
	return nil
}

// electionError adds the next step to an error of commitlog.Admin.Elect.
func electionError(err error) error {
	const runbook = "see docs/runbooks/power-cut.md"
	refusal := func(next string) error {
		return dsv.E(dsv.KindConflict, dsv.CodeLogDiverged, fmt.Sprintf("%v. %s", err, next))
	}
	switch {
	case errors.Is(err, commitlog.ErrForked):
		return refusal("Start the missing broker. If it cannot come back, add --newest: " + runbook)
	case errors.Is(err, commitlog.ErrNotDurable):
		return refusal("Only the missing broker is sure to have all records, so start it: " + runbook)
	case errors.Is(err, commitlog.ErrMayNotElect):
		return dsv.E(dsv.KindDenied, dsv.CodeDenied,
			fmt.Sprintf("%v. Use a login that has this right, and never give it to the nodes: see docs/install/kafka.md#acls", err))
	case errors.Is(err, commitlog.ErrWrongLeader):
		return refusal("Keep all nodes running, and see docs/runbooks/log-lost.md")
	}
	return dsv.E(dsv.KindUnavailable, dsv.CodeLogUnavailable,
		fmt.Sprintf("the log takes no writes yet: %v. Start two of the three brokers, and run this again", err))
}
