package restore

import (
	"context"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// awaitKafka waits for brokers that have restarted since they were set up, as after a power cut. It leaves all other
// faults to the rebuild.
func (r *Restore) awaitKafka(ctx context.Context) error {
	r.Printf("waiting for Kafka, for up to %s", r.Rollout.Timeout)
	ctx, cancel := context.WithTimeout(ctx, r.Rollout.Timeout)
	defer cancel()
	if r.hasPackagedBrokers(ctx) {
		return failure.Log("Kafka", r.Rollout.Kafka.AwaitInSync(ctx))
	}
	for {
		err := r.Directory.CheckKafka(ctx)
		if dsv.KindOf(err) != dsv.KindUnavailable {
			return nil
		}
		if !sleep.For(ctx, pollInterval) {
			return err
		}
	}
}

// hasPackagedBrokers reports whether the brokers have the package dsv-kafka. Either all have it, or none.
func (r *Restore) hasPackagedBrokers(ctx context.Context) bool {
	if len(r.Rollout.Brokers) == 0 {
		return false
	}
	disk, err := r.Rollout.Machines.BrokerDisk(ctx, r.Rollout.Brokers[0].Host)
	return err == nil && disk != machine.DiskUnmanaged
}

// printAbandonedTopics names the topics that an interrupted run has left in Kafka.
func (r *Restore) printAbandonedTopics(ctx context.Context) {
	prune := "dsvctl log prune --dir " + setup.ShellWord(r.Files.Dir) + " --with OPERATOR_KEY"
	switch topics, err := r.Directory.AbandonedTopics(ctx); {
	case err != nil:
		r.Printf("\nKafka has not listed its topics (%v). If a run of this command was interrupted, delete what it has left: %s", err, prune)
	case len(topics) > 0:
		r.Printf("\nAn earlier run has left the topics %s. Delete them: %s", strings.Join(topics, ", "), prune)
	}
}
