package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

var (
	soakWrites = flag.Int("soak-writes", 20_000, "how many writes the drill soak makes: 15,000 or more")
	soakRate   = flag.Int("soak-rate", 25, "how many it makes in a second at most")
)

const (
	soakKeep = 30 * time.Second // log.keep
	// soakAudit gives the audit log its smallest size. Its shortest retention, an hour, would outlast the drill.
	soakAudit = "audit: {keep: 1h, max_bytes: 4MiB, reserve_bytes: 1MiB}\n"
	// soakCallers is how many tokens take turns, since each may fill only a part of the audit log.
	soakCallers = 32
	soakSecrets = 31
	// samplePeriod is the number of writes between two measurements.
	samplePeriod = 100
)

// churn rewrites a few secrets under max_versions 1, and reads others.
type churn struct {
	d             *drill
	callers       []*client.Client
	written, read []dsv.Path
	samples       []sizes
	before, after rowCounts // in the store of the first node
}

// soak: under steady churn with short retentions, only history takes more and more space.
func (d *drill) soak() {
	c := &churn{d: d}
	d.moreTime = 2 * time.Duration(*soakWrites / *soakRate) * time.Second
	d.options.Kafka = 1
	d.options.KeepLog = soakKeep
	// By default Kafka looks for segments to delete every five minutes, and deletes them a minute later.
	d.options.KafkaProperties = map[string]string{
		"log.retention.check.interval.ms": "2000",
		"log.segment.delete.delay.ms":     "0",
	}
	d.options.Configure = func(c *cluster.Cluster, i int) error {
		path := c.Layout().NodeConfig(c.NodeID(i))
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, append(text, soakAudit...), 0o600)
	}
	d.Step("nine processes are up, with Apache Kafka", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("a namespace keeps one version of each secret", c.prepare)
	d.Step("the rows of a store are counted", c.countRows(&c.before))
	d.Step("the secrets are rewritten at a steady rate", c.run)
	d.Step("the rows are counted again", c.countRows(&c.after))
	d.Step("the audit log has reached a plateau", c.checkAudit)
	d.Step("all in Kafka but the snapshots has reached a plateau", c.checkKafka)
	d.Step("Kafka keeps only the newest snapshots", c.checkSnapshots)
	d.Step("the store has gained only history, and rows that expire", c.checkRows)
	d.Step("its files keep little besides the rows", c.checkStoreFiles)
}

func (c *churn) prepare(ctx context.Context) error {
	admin := c.d.clients[0]
	// Long names fill the audit log sooner.
	long := "read" + strings.Repeat("/"+strings.Repeat("n", dsv.MaxSegment), dsv.MaxSegments-1)
	for i := range soakSecrets {
		written, err1 := dsv.ParsePath("churn/app", fmt.Sprintf("PASSWORD_%d", i))
		read, err2 := dsv.ParsePath(long, fmt.Sprintf("K%0*d", dsv.MaxKey-1, i))
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		if err := c.d.ledger.Write(ctx, admin.Create, read, fmt.Sprint(i)).Err; err != nil {
			return err
		}
		c.written = append(c.written, written)
		c.read = append(c.read, read)
	}
	for i := range soakCallers {
		_, caller, err := c.d.issue(ctx, fmt.Sprint("churn", i), "")
		if err != nil {
			return err
		}
		c.callers = append(c.callers, caller)
	}
	_, err := admin.SetLimits(ctx, c.written[0].NS, dsv.LimitsChange{MaxVersions: new(int64(1))}, nil)
	return err
}

func (c *churn) run(ctx context.Context) error {
	defer func() {
		for _, caller := range c.callers {
			caller.Close()
		}
	}()
	for turn := 0; turn < *soakWrites && sleep.UntilTick(ctx, time.Second/time.Duration(*soakRate)); turn++ {
		caller := c.callers[turn%soakCallers]
		value := dsv.SecretOf(fmt.Appendf(nil, "%032d", turn))
		err := cluster.Retry(ctx, time.Minute, func() error {
			_, err := caller.Put(ctx, c.written[turn%soakSecrets], value, nil)
			return err
		})
		if err != nil {
			return err
		}
		err = cluster.Retry(ctx, time.Minute, func() error { return c.d.ledger.Read(ctx, caller, c.read[turn%soakSecrets]) })
		if err != nil {
			return err
		}
		if turn%samplePeriod == 0 {
			c.measure(turn)
		}
	}
	return ctx.Err()
}
