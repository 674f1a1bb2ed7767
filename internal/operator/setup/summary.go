package setup

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
)

// PrintMachines prints what the cluster survives, and which bundle or folder belongs to which machine.
func (d *Directory) PrintMachines(bundles bool) {
	d.printTolerance()
	d.printZones()
	if bundles && d.allBundled() {
		d.printBundles()
	} else {
		d.printFolders()
	}
	for _, m := range groupNodes(d.Topology.Nodes, machineOf) {
		if len(m.ids) > 1 {
			d.Printf("WARNING: %s runs %d nodes, so losing it counts as losing %[2]d in the numbers above.", m.name, len(m.ids))
		}
	}
	d.PrintSeparation()
	d.printBackupCredentials()
	d.Printf("Keep %s off the cluster's machines: whoever has it can impersonate any node. Keep a copy of %s with it: "+
		"a node that loses its %s can never take part again.",
		filepath.Join(d.Layout().CA(), "ca.key"), d.Layout().Node(""), memberKeyFile)
}

// printTolerance prints how many nodes may fail.
func (d *Directory) printTolerance() {
	q := d.Topology.Quorum
	d.Printf("\nOf %d nodes, %d may be down and every secret can still be read; %d may be down and every secret can still be written.\n"+
		"%d may be lost permanently at any moment without losing data; %d if `dsvctl status` said HEALTHY just before.\n",
		len(d.Topology.Nodes), q.N-q.K, q.N-q.W, q.W-q.K, q.N-q.K)
}

// printFolders prints where each folder belongs in an installation by hand.
func (d *Directory) printFolders() {
	d.Printf("Give each machine its folder:")
	w := tabwriter.NewWriter(d.Out, 0, 0, 2, ' ', 0)
	for _, n := range d.Topology.Nodes {
		fmt.Fprintf(w, "  %s\t%s\tas /etc/dsv\t%s\n", n.Host, d.Layout().Node(n.ID), n.command())
	}
	for _, k := range d.Topology.Keepers.Keepers {
		fmt.Fprintf(w, "  %s\t%s\tas /etc/dsv-keeper\tcd /etc/dsv-keeper && %s\n", hostOf(k.Addr), d.Layout().Keeper(k.Keeper), keeperCommand(k.Addr))
	}
	if d.Topology.Log.Kafka.CA == "" {
		fmt.Fprintf(w, "  the brokers\t%s\tdocs/reference/files.md says what for\t\n", d.Layout().Broker())
	}
	_ = w.Flush()
}

// keeperCommand starts the keeper that nodes reach at addr.
func keeperCommand(addr string) string {
	port := portOf(addr)
	if port == defaultKeeperPort {
		return "dsvkeeper"
	}
	return fmt.Sprint("dsvkeeper --listen :", port)
}

// command starts a node. Unless the topology names a data directory, it uses that of the systemd unit.
func (n Node) command() string {
	const serve = "dsvnode serve --config /etc/dsv/dsv.yaml"
	if n.DataDir != "" && n.DataDir != "data" {
		return serve
	}
	return "DSV_DATA_DIR=/var/lib/dsv " + serve
}

// allBundled reports whether every machine with a node or a keeper has a bundle.
func (d *Directory) allBundled() bool {
	return !slices.ContainsFunc(d.Machines(), func(m Machine) bool { return m.RunsDSV() && !Exists(d.Layout().Bundle(m.Host)) })
}

// printBundles prints which bundle belongs to which machine, and how to install them.
func (d *Directory) printBundles() {
	d.Printf("Each machine has a bundle:")
	w := tabwriter.NewWriter(d.Out, 0, 0, 2, ' ', 0)
	for _, m := range d.Machines() {
		if path := d.Layout().Bundle(m.Host); Exists(path) {
			fmt.Fprintf(w, "  %s\t%s\n", path, m)
		}
	}
	_ = w.Flush()
	d.Printf("Install them through SSH: dsvctl install --dir %s --package FILE…\nOr on each machine that has DSV, as root: dsvctl install BUNDLE\n", ShellWord(d.Dir))
}

// PrintNewNode prints how to start a node that joins.
func (d *Directory) PrintNewNode(n Node) {
	d.printBackupCredentials()
	if Exists(d.Layout().Bundle(n.Host)) {
		d.Printf("Install and start %s now, in another terminal: dsvctl install --dir %s %s\nAdd --package dsv.deb if the machine lacks DSV. Without SSH, its bundle is %s, and its folder %s.",
			n.ID, ShellWord(d.Dir), ShellWord(n.Host), d.Layout().Bundle(n.Host), d.Layout().Node(n.ID))
		return
	}
	d.Printf("Copy %s to %s as /etc/dsv, and start it there, unless it runs already: %s", d.Layout().Node(n.ID), n.Host, n.command())
}

// printOperatorKeys prints where the operator's keys belong that still lie here.
func (d *Directory) printOperatorKeys() {
	here := slices.DeleteFunc([]string{d.Layout().OperatorKey(1), d.Layout().OperatorKey(2)}, func(path string) bool { return !Exists(path) })
	if len(here) > 0 {
		d.Printf("\nThe two operator keys sign changes to this cluster's configuration. If one is lost or stolen, " +
			"the other replaces it (dsvctl operator replace): see docs/operate/keys.md.")
		d.Printf("Once the first tokens exist, put each key into a safe of its own, away from the cluster, "+
			"and delete it here:\n  %s", strings.Join(here, "\n  "))
	}
}
