package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// Machine is a host of the topology, with the processes that run there.
type Machine struct {
	Host      string
	processes []process
}

type process struct {
	role    bundle.Role
	name    string
	folder  string
	port    uint16 // of a keeper
	dataDir string // of a node
	broker  int    // the index in log.brokers
}

// String lists the processes, like "node n1, keeper k1".
func (m Machine) String() string {
	return strings.Join(lists.Map(m.processes, func(p process) string { return string(p.role) + " " + p.name }), ", ")
}

// RunsDSV reports whether the machine has a node or a keeper, and not only a broker.
func (m Machine) RunsDSV() bool {
	return slices.ContainsFunc(m.processes, func(p process) bool { return p.role != bundle.Broker })
}

// BrokerID returns Kafka's id of the machine's broker, or 0 if it has none.
func (m Machine) BrokerID() int32 {
	for _, p := range m.processes {
		if p.role == bundle.Broker {
			return int32(p.broker + 1)
		}
	}
	return 0
}

// Node returns the id of the machine's node, or "" if it has none.
func (m Machine) Node() dsv.NodeID {
	for _, p := range m.processes {
		if p.role == bundle.Node {
			return dsv.NodeID(p.name)
		}
	}
	return ""
}

// Machines returns the hosts of nodes and keepers, and those of brokers that use the cluster's certificates.
func (d *Directory) Machines() []Machine {
	var all []Machine
	add := func(host string, p process) {
		host = strings.ToLower(host)
		i := slices.IndexFunc(all, func(m Machine) bool { return m.Host == host })
		if i < 0 {
			i = len(all)
			all = append(all, Machine{Host: host})
		}
		all[i].processes = append(all[i].processes, p)
	}
	for _, n := range d.Topology.Nodes {
		add(n.Host, process{role: bundle.Node, name: string(n.ID), folder: d.Layout().Node(n.ID), dataDir: n.DataDir})
	}
	for _, k := range d.Topology.Keepers.Keepers {
		add(hostOf(k.Addr), process{role: bundle.Keeper, name: string(k.Keeper), folder: d.Layout().Keeper(k.Keeper), port: portOf(k.Addr)})
	}
	if d.Topology.bundlesBrokers() {
		for i, address := range d.Topology.Log.Brokers {
			add(hostOf(address), process{role: bundle.Broker, name: strconv.Itoa(i + 1), folder: d.Layout().Broker(), broker: i})
		}
	}
	return all
}

// Folders returns the folder that the directory has for each of the machine's processes.
func (m Machine) Folders() map[bundle.Role]string {
	folders := map[bundle.Role]string{}
	for _, p := range m.processes {
		folders[p.role] = p.folder
	}
	return folders
}

// peersOf returns the addresses to which a machine's node connects with the cluster's certificates. It leaves out
// those of the same machine, and of compromised ones.
func (d *Directory) peersOf(m Machine) []string {
	if m.Node() == "" {
		return nil
	}
	addresses := lists.Map(d.Topology.Nodes, func(n Node) string { return n.Address(n.Ports.Peer) })
	for _, k := range d.Topology.Keepers.Keepers {
		addresses = append(addresses, k.Addr)
	}
	if d.Topology.bundlesBrokers() {
		addresses = append(addresses, d.Topology.Log.Brokers...)
	}
	return slices.DeleteFunc(addresses, func(address string) bool {
		return strings.EqualFold(hostOf(address), m.Host) || Exists(d.Layout().CompromiseMark(hostOf(address)))
	})
}

// peerAddresses returns the address at which each node serves the others, by its id.
func (t *Topology) peerAddresses() map[string]string {
	addresses := map[string]string{}
	for _, n := range t.Nodes {
		addresses[string(n.ID)] = n.Address(n.Ports.Peer)
	}
	return addresses
}

// portOf returns the port of an address that Topology.Check has accepted.
func portOf(address string) uint16 {
	_, text, _ := net.SplitHostPort(address)
	port, _ := strconv.ParseUint(text, 10, 16)
	return uint16(port)
}

// Bundle returns the archive that installs a machine, from its folders as they are now. The caller wipes it.
func (d *Directory) Bundle(m Machine) ([]byte, error) {
	return d.archive(m, bundle.Manifest{Host: m.Host, Hold: d.hold()})
}

// BundleWithoutHold is Bundle for a machine whose node may start, since a restore has given it its backup.
func (d *Directory) BundleWithoutHold(m Machine) ([]byte, error) {
	return d.archive(m, bundle.Manifest{Host: m.Host})
}

// Renewal is Bundle for the certificates alone.
func (d *Directory) Renewal(m Machine) ([]byte, error) {
	return d.archive(m, bundle.Manifest{Host: m.Host, Renewal: true})
}

func (d *Directory) archive(m Machine, manifest bundle.Manifest) ([]byte, error) {
	b := &bundle.Bundle{Manifest: manifest, Folders: map[bundle.Role]bundle.Folder{}}
	defer b.Wipe()
	b.EarlierAuthorities, b.Peers = string(d.EarlierAuthorities()), d.peersOf(m)
	for _, p := range m.processes {
		if b.Folders[p.role] != nil {
			return nil, fmt.Errorf("it runs more than one %s, and a bundle has one: copy its folders by hand", p.role)
		}
		folder, err := readFolder(p.folder, b.Renewal)
		if err != nil {
			return nil, err
		}
		b.Folders[p.role] = folder
		switch {
		case p.role == bundle.Keeper:
			b.KeeperPort = p.port
		case b.Renewal:
		case p.role == bundle.Broker:
			folder[bundle.PropertiesFile] = d.Topology.brokerSettings(p.broker)
			b.KafkaID = d.Topology.kafkaID()
			b.WatchedNodes = d.Topology.peerAddresses()
		case filepath.IsAbs(p.dataDir):
			b.DataDir = filepath.Clean(p.dataDir)
		}
	}
	if !b.Renewal {
		job, err := d.backupJob(m.Node())
		if err != nil {
			return nil, err
		}
		b.BackupJob = job
		if err := d.noteSettings(b, b.SettingsSums(m.Node())); err != nil {
			return nil, err
		}
	}
	return b.Encode()
}

// readFolder reads the files directly in dir, including those that the operator has added. It leaves out what editors
// and interrupted writes leave behind.
func readFolder(dir string, onlyCertificates bool) (bundle.Folder, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	folder := bundle.Folder{}
	for _, e := range entries {
		wanted := bundle.ValidName(e.Name()) && (!onlyCertificates || bundle.IsCertificate(e.Name()))
		if !wanted {
			continue
		}
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		switch {
		case err != nil:
			return nil, err
		case !info.Mode().IsRegular():
			continue
		case info.Size() > bundle.MaxSize:
			return nil, fmt.Errorf("%s is too large for a bundle: move it out of that folder", path)
		}
		folder[e.Name()], err = os.ReadFile(path)
		if err != nil {
			return nil, err
		}
	}
	return folder, nil
}

// hold returns why no node may start yet, or "".
func (d *Directory) hold() string {
	if d.IsRestoring() {
		return "a restore is under way. Fetch the node's backup if it has one, and then run systemctl enable --now dsvnode"
	}
	if p, _ := d.progress(); p != complete {
		return "the cluster has no log yet. When Kafka runs, run dsvctl init without --offline, and install again"
	}
	return ""
}

// RefreshBundles makes the bundles match the folders again, if the directory has bundles. It goes by the stored
// topology, since a dry run changes the one in memory. It prints nothing.
func (d *Directory) RefreshBundles() error {
	if !Exists(d.Layout().Bundles()) {
		return nil
	}
	stored, err := View(d.Dir)
	if err != nil {
		return err
	}
	return stored.WriteBundles()
}

// WriteBundles writes the bundle of each machine that can have one. It deletes all others, which have old keys.
func (d *Directory) WriteBundles() error {
	var current []string
	for _, m := range d.Machines() {
		archive, err := d.Bundle(m)
		if err != nil {
			continue // Its folder may be kept elsewhere. `dsvctl install` tells the reason.
		}
		path := d.Layout().Bundle(m.Host)
		err = d.write(path, archive, 0o600)
		clear(archive)
		if err != nil {
			return err
		}
		current = append(current, path)
	}
	entries, err := os.ReadDir(d.Layout().Bundles())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		path := filepath.Join(d.Layout().Bundles(), e.Name())
		if filepath.Ext(path) == bundleExt && !slices.Contains(current, path) {
			err = cmp.Or(err, os.Remove(path))
		}
	}
	return failure.File(d.Layout().Bundles(), err)
}
