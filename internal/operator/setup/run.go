package setup

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/operator/logio"
)

// Options of Run.
type Options struct {
	// Dir is the directory of the cluster. It is made if it is missing.
	Dir string
	// Topology may be zero if Dir has one already.
	Topology Topology
	// Custodians names the key custodians, who unseal the nodes after everything was off, in the form that SetCustodians
	// reads. "" is DefaultCustodians, or those that Dir has.
	Custodians string
	// CertificateLife is for how long certificates are valid; 0 is DefaultCertificateLife.
	CertificateLife time.Duration
	// Offline only writes files: no topics, no records, no token.
	Offline bool
	// Bundles also writes a bundle for each machine.
	Bundles bool
	// Timeout bounds the work on the log; default one minute.
	Timeout time.Duration
	// Dial reaches the brokers and nodes; nil is the network.
	Dial dial.Func
	// Logger of the log's client; nil is silent.
	Logger *slog.Logger
}

// DefaultTimeout bounds the work on the log.
const DefaultTimeout = logio.Timeout

// Run makes a cluster and writes a line to out for each thing that it made. After an error
// it can be run again and continues where it stopped.
//
// Errors are KindInvalid for a wrong topology, KindConflict if the directory or the log
// belongs to another cluster or is in use by another Run, and KindUnavailable if the brokers
// cannot be reached.
func Run(ctx context.Context, o Options, out io.Writer) error {
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	d, err := makeDirectory(o, nil, out)
	if err != nil {
		return err
	}
	defer d.Close()
	if !o.Offline {
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		d.Printf("log   asking %s, for up to %s", strings.Join(d.Topology.Log.Brokers, ", "), o.Timeout)
		if o.Bundles && d.Topology.bundlesBrokers() && !Exists(d.Layout().Bundles()) {
			d.Printf("log   if dsvctl install is to start these brokers, press Ctrl-C and add --offline")
		}
		if err := d.initLog(ctx); err != nil {
			return err
		}
	}
	if o.Bundles { // A bundle says whether the log is there, so it comes last.
		if err := d.WriteBundles(); err != nil {
			return err
		}
	}
	d.PrintMachines(o.Bundles)
	d.printAudience()
	d.printOperatorKeys()
	err = d.PrintCustodians()
	if err == nil && o.Offline && !Exists(d.Layout().Token()) { // with a token, the log was made before
		if o.Bundles && d.Topology.bundlesBrokers() {
			d.Printf("\nNext, set up Kafka and start the cluster: dsvctl install --dir %s --package dsv.deb dsv-kafka.deb", ShellWord(d.Dir))
			d.Printf("If you start the brokers in another way, then run init again without --offline, before any node starts.")
		} else {
			d.Printf("\nKafka has no topics yet. Once the brokers run, and before any node starts, run init again without --offline.")
		}
	}
	return err
}
