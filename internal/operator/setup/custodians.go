package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// DefaultCustodians is two of three custodians, who unseal a new cluster after everything was off.
const DefaultCustodians = "2/3"

// SetCustodians changes the key custodians, and prints which files to carry where. asked is N/M, for any N of M
// custodians, or N/NAME,NAME,…. A known name keeps its key, and a new name gets one. FILE.pub in place of a name is the
// public key of a custodian who has made the key alone.
func (d *Directory) SetCustodians(asked string) error {
	back := d.recoverSharedFile(d.Layout().Custodians())
	old, err := readCustodians(d.Layout())
	if err := cmp.Or(back, err); err != nil {
		return err
	}
	g, fresh, err := d.chooseCustodians(asked, old)
	if err != nil {
		return err
	}
	if err := d.writeCustodians(g, fresh); err != nil {
		return err
	}
	for _, n := range d.Topology.Nodes {
		if err := d.copyFile(d.Layout().Custodians(), filepath.Join(d.Layout().Node(n.ID), custodiansFile)); err != nil {
			return err
		}
	}
	if err := d.PrintCustodians(); err != nil {
		return err
	}
	if reflect.DeepEqual(g, old) {
		d.Printf("\nThese are the same key custodians with the same keys. Whoever has lost a key needs a new name.")
	}
	for _, p := range old.Custodians {
		switch {
		case slices.ContainsFunc(g.Custodians, p.SameKey):
		case slices.ContainsFunc(g.Custodians, func(q custodian.Custodian) bool { return q.Name == p.Name }):
			d.Printf("\nWARNING %s has a NEW KEY, from a file of public keys, and the earlier key is no longer valid. "+
				"Continue only if %[1]s has given you that file.", p.Name)
		default:
			d.Printf("\n%s is no longer one of them.", p.Name)
		}
	}
	hasLeft := func(p custodian.Custodian) bool { return !slices.ContainsFunc(g.Custodians, p.SameKey) }
	if old.Threshold > 0 && lists.Count(old.Custodians, hasLeft) >= old.Threshold {
		d.Printf("\nWARNING: the removed keys are enough to unseal a node. If their owners have kept shares, " +
			"they can open later disks and backups too, until you run dsvctl keys rotate for each node: see docs/operate/keys.md.")
	}
	d.Printf("\nNow copy nodes/ID/%s to each node, next to its %s. Until then the earlier key custodians unseal that node.",
		custodiansFile, ConfigFile)
	d.Printf("To do that through SSH: dsvctl install --dir %s --replace %s", ShellWord(d.Dir), custodiansFile)
	d.Printf("It is done when dsvctl status says HEALTHY and names these key custodians: %s.", g)
	d.Printf("Then let each key custodian run dsvctl unseal FILE --check. Backups made before still open with the earlier keys.")
	return nil
}

// readCustodians returns the custodians of a cluster, or the zero Group if it has none yet.
func readCustodians(l Layout) (custodian.Group, error) {
	g, err := custodian.ReadGroup(l.Custodians())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return g, failure.Conflict(l.Custodians(), err.Error())
	}
	return g, nil
}

// chooseCustodians finds or makes the key of each custodian in asked. Nothing is written.
func (d *Directory) chooseCustodians(asked string, old custodian.Group) (g custodian.Group, fresh []*custodian.Key, err error) {
	need, who, ok := strings.Cut(asked, "/")
	needed, err := parse.Int(need, math.MinInt, math.MaxInt)
	g.Threshold = int(needed)
	if !ok || err != nil {
		return g, nil, dsv.Invalid("--people", fmt.Sprintf("%q must be N/M like 2/3, or N/NAME,NAME,… like 2/alice,bob,carol", asked))
	}
	names := strings.Split(who, ",")
	if m, err := strconv.Atoi(who); err == nil {
		names = nil
		for i := range min(max(m, 0), custodian.MaxCustodians+1) {
			names = append(names, fmt.Sprintf("person-%d", i+1))
		}
	}
	for _, name := range names {
		p, key, err := d.custodianNamed(name, old)
		if err != nil {
			return g, nil, err
		}
		if key != nil {
			fresh = append(fresh, key)
		}
		g.Custodians = append(g.Custodians, p)
	}
	return g, fresh, g.Validate()
}

// custodianNamed finds a public key in a file, among those of old, or in the folder of a first run
// that stopped; else it makes a key.
func (d *Directory) custodianNamed(name string, old custodian.Group) (custodian.Custodian, *custodian.Key, error) {
	if strings.HasSuffix(name, ".pub") {
		one, err := custodian.ReadGroup(name)
		if err == nil && len(one.Custodians) > 1 {
			err = fmt.Errorf("%s: it has %d public keys: give one file for each key custodian", name, len(one.Custodians))
		}
		if err != nil {
			return custodian.Custodian{}, nil, dsv.Invalid("--people", err.Error())
		}
		return one.Custodians[0], nil, nil
	}
	if i := slices.IndexFunc(old.Custodians, func(p custodian.Custodian) bool { return p.Name == name }); i >= 0 {
		return old.Custodians[i], nil, nil
	}
	path := d.Layout().CustodianKey(name)
	if key, err := custodian.ReadKey(path); err == nil && old.Threshold == 0 {
		return key.Custodian(), nil, nil
	}
	if Exists(path) && old.Threshold > 0 { // of somebody who was dismissed, perhaps, and has a copy
		return custodian.Custodian{}, nil, failure.Conflict(path, "is there, but is not the key of a key custodian: move it away, and "+name+" gets a new key. Older backups may need it")
	}
	key, err := custodian.NewKey(name)
	if err != nil {
		return custodian.Custodian{}, nil, err
	}
	return key.Custodian(), key, nil
}

// WriteCustodianCluster writes what the custodians must know of the cluster. It changes with the
// CA and the nodes.
func (d *Directory) WriteCustodianCluster() (*custodian.Cluster, error) {
	caCert, err := textfile.Read(d.Layout().CACert())
	if err != nil {
		return nil, failure.File(d.Layout().CACert(), err)
	}
	c := &custodian.Cluster{Name: d.Topology.Cluster.Name, ID: d.Topology.Cluster.ID, Fingerprint: d.Topology.Fingerprint, CA: string(caCert)}
	c.Nodes = lists.Map(d.Topology.Nodes, func(n Node) custodian.Node { return custodian.Node{ID: n.ID, API: join(n.Host, n.Ports.API)} })
	return c, d.WriteYAML(d.Layout().CustodianCluster(), "", map[string]any{"cluster": c})
}

// writeCustodians writes the private keys before the public ones, which bring them into use.
func (d *Directory) writeCustodians(g custodian.Group, fresh []*custodian.Key) error {
	c, err := d.WriteCustodianCluster()
	if err != nil {
		return err
	}
	for _, key := range fresh {
		key.Cluster = c
		text := key.Encode()
		defer clear(text)
		if err := d.write(d.Layout().CustodianKey(key.Name), text, 0o600); err != nil {
			return err
		}
	}
	head := fmt.Sprintf("# Public keys of people. Any %d of them open a node that gets its root key from no keeper.\n", g.Threshold)
	if Exists(d.Layout().Custodians()) {
		// A return to earlier custodians must not repeat their file, which an old copy of the directory would replace unasked.
		head += "# Changed at " + time.Now().UTC().Format(time.RFC3339Nano) + ".\n"
	}
	return d.WriteYAML(d.Layout().Custodians(), head, g)
}

// PrintCustodians prints where each private key belongs that still lies here.
func (d *Directory) PrintCustodians() error {
	g, err := readCustodians(d.Layout())
	if err != nil {
		return err
	}
	if g.Threshold == len(g.Custodians) && g.Threshold > 0 {
		d.Printf("\nWARNING all %d key custodians are needed: if one of them loses the key, a total outage loses every secret. "+
			"Add one more custodian.", g.Threshold)
	}
	var here []string
	for _, p := range g.Custodians {
		path := d.Layout().CustodianKey(p.Name)
		if key, err := custodian.ReadKey(path); err == nil && p.SameKey(key.Custodian()) {
			here = append(here, path)
		} else if Exists(path) {
			d.Printf("\n%s is not the current key of %s: do not hand it out.", path, p.Name)
		}
	}
	if len(here) > 0 {
		d.Printf("\nAfter a total outage, any %d of these %d key custodians unseal the cluster with dsvctl unseal. Without them, "+
			"such an outage loses every secret.", g.Threshold, len(g.Custodians))
		d.Printf("Give each key custodian one file, to be kept like a password and on no machine of the cluster, "+
			"and delete it here:\n  %s", strings.Join(here, "\n  "))
	}
	return nil
}
