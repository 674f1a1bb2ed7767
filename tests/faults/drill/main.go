// Command drill plays an operator's bad days on a whole cluster of real
// processes, and has it repaired as the manual says (see README.md). It prints a line per
// step. At the end every secret that was ever acknowledged is read back and
// compared, and no refused write may be there.
//
//	make drill                all of them
//	make drill DRILL=power    one
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/ledger"
	"github.com/dsvault/dsv/tests/kit/netns"
	"github.com/dsvault/dsv/tests/kit/programs"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// drill is one of them, as it is played.
type drill struct {
	cluster.Scenario
	dir     string // for all that it makes
	options cluster.Options
	disks   []*disk.Volume
	servers map[string]*servers.Server // by store.driver
	c       *cluster.Cluster
	clients []*client.Client // each asks another node first, and then the others
	nodes   []*client.Client // each asks one node alone
	writers int              // if it is not the usual number
	ledger  ledger.Ledger
	took    map[string][]time.Duration // by timed reads of each kind

	successor *cluster.Cluster // to which c moves

	network  netns.Zones
	moreTime time.Duration   // beyond limit
	retired  int             // secrets of earlier clusters, which were all read back
	closing  []func() string // lines after the count of lost secrets
}

// limit of one drill.
const limit = 10 * time.Minute

var drills = []struct {
	name, what string
	plan       func(*drill)
}{
	{"power", "the power goes everywhere at once, under writes", (*drill).power},
	{"unmounted", "after a power cut, three disks are mounted too late", (*drill).unmounted},
	{"kafka-away", "Kafka is away for a while, and nodes restart meanwhile", (*drill).kafkaAway},
	{"replace", "three of five machines are replaced, one after the other, under writes", (*drill).replace},
	{"rotate", "three of five nodes get new root keys under writes, and one of them is killed at it", (*drill).rotate},
	{"stores", "under load all nodes move from Badger to other stores and back, and one is killed at it", (*drill).stores},
	{"databases", "databases are away, restored and damaged, and nodes without volumes lose power", (*drill).databases},
	{"member", "under writes a node is replaced, two come, two are removed, and one is stolen", (*drill).member},
	{"damage", "one partition of the log is damaged, and all others go on", (*drill).damage},
	{"settings", "the settings are damaged in the log, which is closed and rebuilt", (*drill).settings},
	{"backup", "everything is lost but the backups of three nodes and some keys", (*drill).backup},
	{"refill", "a node fills an empty disk, and reads are timed beside it", (*drill).repairEmptyDisk},
	{"flood", "a stranger and a token hold thousands of connections, and reads are timed beside it", (*drill).flood},
	{"disk", "one token fills the disks under load; then they are full to the last byte, and a node restarts", (*drill).disk},
	{"soak", "under steady churn with short retentions, only history takes more and more space", (*drill).soak},
	{"crowd", "thousands of new clients start at once, and established ones go on", (*drill).crowd},
	{"failing", "a disk hangs, and later turns read-only", (*drill).failing},
	{"grow", "under load a cluster of four nodes moves to one of five", (*drill).grow},
	{"zone", "under load a zone is killed, cut off and wiped, in layouts of three to five zones", (*drill).zone},
	{"failover", "under load Kafka's leader is killed, frozen and cut off, and no call fails", (*drill).failover},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	flag.Parse()
	if err := run(ctx, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run plays the drills of these names; none is all.
func run(ctx context.Context, names []string) error {
	if *connections > 0 {
		return hold(*connections, flag.Arg(0))
	}
	var known []string
	for _, d := range drills {
		known = append(known, d.name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("there is no drill %q, only %s", name, strings.Join(known, ", "))
		}
	}
	if err := checkZoneFlags(); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "dsv-drill-")
	if err != nil {
		return err
	}
	ownBin := filepath.Join(dir, "bin")
	bin, isolated := os.LookupEnv(isolatedVar)
	if !isolated {
		bin = ownBin
		if err := programs.Build(ctx, bin); err != nil {
			return errors.Join(err, os.RemoveAll(dir))
		}
	}
	var failed []error
	for _, this := range drills {
		if len(names) > 0 && !slices.Contains(names, this.name) {
			continue
		}
		if slices.Contains(withNamespaces, this.name) && !isolated {
			if err := playIsolated(ctx, bin, this.name); err != nil {
				failed = append(failed, fmt.Errorf("drill %s FAILED: %w", this.name, err))
			}
			continue
		}
		fmt.Printf("\n%s: %s\n", this.name, this.what)
		logs := filepath.Join(dir, "logs", this.name)
		d := &drill{dir: filepath.Join(dir, this.name), took: map[string][]time.Duration{}}
		d.options = cluster.Options{Dir: filepath.Join(d.dir, "site"), Bin: bin, Logs: logs}
		this.plan(d)
		err := errors.Join(os.MkdirAll(d.dir, 0o700), os.MkdirAll(logs, 0o700))
		if err == nil {
			err = d.play(ctx)
		}
		if err := errors.Join(err, d.close()); err != nil {
			failed = append(failed, fmt.Errorf("drill %s FAILED: %w\nWhat the processes printed is in %s", this.name, err, logs))
		}
	}
	if len(failed) == 0 {
		return os.RemoveAll(dir)
	}
	return errors.Join(append(failed, os.RemoveAll(ownBin))...)
}

func (d *drill) play(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, limit+d.moreTime+longer())
	defer cancel()
	if err := d.Run(ctx); err != nil {
		return err
	}
	lost, err := d.checkLedger(ctx)
	fmt.Printf("lost %d of %d\n", lost, d.retired+d.acknowledged())
	for _, line := range d.closing {
		fmt.Println(line())
	}
	if n := d.acknowledged(); err == nil && n < enough {
		err = fmt.Errorf("%d secrets prove little: it takes %d", n, enough)
	}
	return err
}

// close ends every process and removes all that the drill made, but the logs.
func (d *drill) close() error {
	var errs []error
	for _, cl := range slices.Concat(d.clients, d.nodes) {
		cl.Close()
	}
	if d.c != nil {
		errs = append(errs, d.c.Close())
	}
	if d.successor != nil {
		errs = append(errs, d.successor.Close())
	}
	d.network.Close()
	for _, server := range d.servers {
		errs = append(errs, server.Close())
	}
	for _, k := range d.disks {
		errs = append(errs, k.Unmount())
	}
	return errors.Join(append(errs, os.RemoveAll(d.dir))...)
}
