package status

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// FindingsWith returns the findings as if Kafka had reported a disk, which the embedded broker is never asked for.
func (rp *Reporter) FindingsWith(ctx context.Context, disk dsv.BrokerDisk) []dsv.Finding {
	r := rp.collect(ctx, fromMemory)
	r.st.Log.Disks = []dsv.BrokerDisk{disk}
	r.add(r.brokerDisks()...)
	return new(health.Assessment).Update(time.Now(), slices.Concat(r.reasons, r.alarms, r.warnings))
}
