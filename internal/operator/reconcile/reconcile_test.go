package reconcile

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

var must = setuptest.Must

// site stands in for five machines whose processes do not run. It has their folders by host and path.
type site map[string]map[string]bundle.Folder

func (s site) Read(_ context.Context, host string, wanted ...machine.Files) (folders []bundle.Folder, _ error) {
	if s[host] == nil {
		return nil, errors.New("no route to host")
	}
	for _, files := range wanted {
		folder := bundle.Folder{}
		for name, text := range s[host][files.Folder] {
			if len(files.Names) == 0 || slices.Contains(files.Names, name) {
				folder[name] = slices.Clone(text)
			}
		}
		folders = append(folders, folder)
	}
	return folders, nil
}

func (s site) ReadNodeSettings(_ context.Context, host string) (settings machine.NodeSettings, _ error) {
	if place := s[host]["job"]["place"]; place != nil {
		settings.Job = &bundle.BackupJob{Place: string(place)}
	}
	return settings, nil
}

// install gives the machines with these numbers, or else all, the folders of a directory.
func (s site) install(d *setup.Directory, numbers ...int) {
	for i, m := range d.Machines() {
		if len(numbers) > 0 && !slices.Contains(numbers, i+1) {
			continue
		}
		s[m.Host] = map[string]bundle.Folder{}
		for role, folder := range m.Folders() {
			files := bundle.Folder{}
			for _, e := range crypt.Must(os.ReadDir(folder)) {
				files[e.Name()] = crypt.Must(os.ReadFile(filepath.Join(folder, e.Name())))
			}
			s[m.Host][machine.Services[role].Folder] = files
		}
	}
}

func host(i int) string { return fmt.Sprint("127.0.0.", 10+i) }

// newCluster returns the directory of a cluster in service, and its machines. The first three also have a keeper and a broker.
func newCluster(t *testing.T) (*setup.Directory, site) {
	port := crypt.Must(cluster.FreeBlock(6))
	o := setup.Options{Dir: t.TempDir(), Offline: true, Bundles: true}
	o.Topology.Cluster.Name, o.Topology.Log.TLS = "prod", true
	for i := 1; i <= 5; i++ {
		at := func(offset int) string { return net.JoinHostPort(host(i), fmt.Sprint(port+offset)) }
		o.Topology.Nodes = append(o.Topology.Nodes, setup.Node{ID: dsv.NodeID(fmt.Sprint("n", i)), Host: host(i), Ports: setup.Ports{API: port}})
		if i <= 3 {
			o.Topology.Keepers.Keepers = append(o.Topology.Keepers.Keepers, dsv.KeeperAddress{Keeper: dsv.NodeID(fmt.Sprint("k", i)), Addr: at(3)})
			o.Topology.Log.Brokers = append(o.Topology.Log.Brokers, at(5))
		}
	}
	must(t, setup.Run(t.Context(), o, io.Discard))
	must(t, os.WriteFile(filepath.Join(o.Dir, "log.progress"), []byte("complete\n"), 0o600))
	d, s := crypt.Must(setup.View(o.Dir)), site{}
	s.install(d)
	return d, s
}

func copyOf(t *testing.T, d *setup.Directory) *setup.Directory {
	dir := filepath.Join(t.TempDir(), "copy")
	must(t, exec.Command("cp", "-a", d.Dir, dir).Run())
	return crypt.Must(setup.View(dir))
}

// push compares a directory before a push, and expects a refusal with some words, or none.
func (s site) push(t *testing.T, d *setup.Directory, p Push, refusal string) {
	t.Helper()
	p.Machines = s
	_, err := Run(t.Context(), d, Options{Push: &p, Printf: t.Logf})
	if refusal == "" && err != nil || !strings.Contains(fmt.Sprint(err), refusal) {
		t.Fatalf("got %v, want %q", err, refusal)
	}
}

func wantSameCertificates(t *testing.T, a, b *setup.Directory) {
	t.Helper()
	for i, m := range a.Machines() {
		for role, folder := range m.Folders() {
			other := b.Machines()[i].Folders()[role]
			if !certificateIn(folder).Equal(certificateIn(other)) {
				t.Errorf("the %s on %s has another certificate", role, m.Host)
			}
			if _, err := identity.Load(setup.Identity(other)); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestAnOldCopyFollowsAChangeOfTheAuthorityOrIsRefused(t *testing.T) {
	d, s := newCluster(t)
	before := copyOf(t, d)
	must(t, d.AddCA())
	s.push(t, d, Push{}, "")
	s.install(d, 5)
	s.push(t, before, Push{Renews: true}, "lacks the key of the newest certificate authority on "+host(5))
	s.install(d)
	during := copyOf(t, d)

	must(t, d.Renew(0))
	s.install(d)
	must(t, d.DropCA())
	s.push(t, d, Push{}, "")
	s.install(d, 1, 2)
	s.push(t, during, Push{}, "would bring back a certificate authority")
	s.install(d, 3, 4, 5)
	s.push(t, before, Push{Hosts: []string{host(4)}, Bundles: true}, "lacks the key")
	s.push(t, during, Push{}, "")
	if !authoritiesOf(during).Equal(authoritiesOf(d)) {
		t.Error("the copy still trusts the older CA")
	}
	wantSameCertificates(t, d, during)
	_, err := identity.Load(setup.Identity(during.Layout().Operator()))
	must(t, err)
}

func TestAnotherClustersDirectoryIsRefused(t *testing.T) {
	d, s := newCluster(t)
	namesake, _ := newCluster(t)
	s.push(t, namesake, Push{Hosts: []string{host(4)}}, "is the directory of another cluster")
	must(t, os.Remove(filepath.Join(namesake.Dir, "log.progress")))
	s.push(t, namesake, Push{Bundles: true}, "is the directory of another cluster")

	// A restore has the id of its original, and a CA of its own.
	restored := copyOf(t, d)
	must(t, restored.SetAuthorities(crypt.Must(restored.NewAuthority())))
	must(t, restored.Renew(0))
	s.push(t, restored, Push{Bundles: true}, "lacks the key")

	// One machine stops only a push to itself.
	s.install(namesake, 5)
	s.push(t, d, Push{}, "another cluster than the one on "+host(5))
	s.push(t, d, Push{Hosts: []string{host(1)}}, "")
}

func TestASkippedStepOfAChangeIsTakenBack(t *testing.T) {
	d, s := newCluster(t)
	first, oldCA := copyOf(t, d), authoritiesOf(d).PEM()
	must(t, d.AddCA())
	s.push(t, d, Push{Renews: true}, "the new CA has not reached")
	must(t, d.Renew(0))
	must(t, d.DropCA())
	s.push(t, d, Push{}, "the new CA has not reached")
	wantSameCertificates(t, first, d)
	s.push(t, d, Push{}, "")
	s.install(d)

	s.push(t, d, Push{Renews: true, ClientCA: oldCA}, "the clients would be locked out")
	s.push(t, d, Push{Renews: true, ClientCA: authoritiesOf(d).PEM(), ConfirmSwitch: func() error { return errors.New("declined") }}, "declined")
	must(t, d.Renew(0))
	must(t, d.DropCA())
	s.push(t, d, Push{}, "has its older CA back")
	s.push(t, d, Push{Bundles: true}, "lock out every client")
	s.push(t, d, Push{ConfirmSwitch: func() error { return nil }}, "")
}

func TestExpiredCertificatesHoldUpNothing(t *testing.T) {
	t.Parallel()
	d, s := newCluster(t)
	must(t, d.Renew(time.Second))
	s.install(d)
	old := copyOf(t, d)
	time.Sleep(time.Until(certificateIn(d.Layout().Operator()).NotAfter.Add(50 * time.Millisecond)))

	must(t, d.Renew(0))
	added := copyOf(t, d)
	must(t, added.AddCA())
	s.push(t, added, Push{Renews: true}, "")

	// A copy whose own have expired takes over those of the cluster, and can reach Kafka again.
	s.install(d)
	s.push(t, old, Push{Bundles: true}, "")
	wantSameCertificates(t, d, old)
	_, err := identity.Load(setup.Identity(old.Layout().Operator()))
	must(t, err)
}

func TestNoKeyGoesToAFormerMachineWhileTheNodesAreSealed(t *testing.T) {
	d, s := newCluster(t)
	for i := 1; i <= 3; i++ {
		s.push(t, d, Push{}, "")
		s[host(i)][machine.DataFiles("").Folder] = bundle.Folder{config.RosterFile: []byte("removed: [n5]")}
	}
	s.push(t, d, Push{}, "still has the removed node n5")

	s.install(d)
	for i := 1; i <= 3; i++ {
		s.push(t, d, Push{}, "")
		node := s[host(i)][machine.Services[bundle.Node].Folder]
		node[bundle.ConfigFile] = []byte(strings.Replace(string(node[bundle.ConfigFile]), "k3", "k4", 1))
	}
	s.push(t, d, Push{}, "has other keepers")
}

func TestAnOldCopyBringsNoDismissedCustodianBack(t *testing.T) {
	d, s := newCluster(t)
	first := crypt.Must(os.ReadFile(d.Layout().Custodians()))
	must(t, d.SetCustodians("2/4"))
	old := copyOf(t, d)
	must(t, d.SetCustodians("2/3"))
	if slices.Equal(first, crypt.Must(os.ReadFile(d.Layout().Custodians()))) {
		t.Error("the old copy would take the newest file for one that it has superseded")
	}
	s.install(d)
	s.push(t, old, Push{Bundles: true}, "")

	s[host(5)] = map[string]bundle.Folder{}
	s.push(t, old, Push{Bundles: true, Hosts: []string{host(5)}}, "has other custodians")
	s.push(t, d, Push{Bundles: true, Hosts: []string{host(5)}}, "")
}

// extended returns a chain with one more CONFIG, which the directory's first operator key signs.
func extended(d *setup.Directory, c chain, change func(*meta.Config)) chain {
	next := c.newest
	change(&next)
	signed := crypt.Must(next.Sign(crypt.Must(setup.OperatorKey(d.Layout().OperatorKey(1))), c.newest))
	return readChain(meta.WriteChain(append(slices.Clip(c.configs), signed)))
}

func answersWith(chains ...chain) (answers []answer) {
	for i, c := range chains {
		id := dsv.NodeID(fmt.Sprint("n", i+1))
		answers = append(answers, answer{id: id, key: c.newest.KeyOf(id), chain: c})
	}
	return answers
}

func TestOnlyKNodesConfirmAConfig(t *testing.T) {
	d, _ := newCluster(t)
	first := crypt.Must((&comparison{dir: d}).knownChain())
	second := extended(d, first, func(c *meta.Config) { c.Salt = []byte("second") })
	rival := extended(d, first, func(c *meta.Config) { c.Salt = []byte("rival") })
	for want, chains := range map[*chain][]chain{
		&first:  {first, rival, second, second, first},
		&second: {rival, second, second, second, first},
		&rival:  {rival, rival},
	} {
		if got := confirmedChain(answersWith(chains...), 3); got.newest.Sum != want.newest.Sum {
			t.Errorf("confirmed %q, want %q", got.newest.Salt, want.newest.Salt)
		}
	}
}

func TestAPracticeAndItsOriginalRefuseEachOthersDirectory(t *testing.T) {
	d, _ := newCluster(t)
	live := crypt.Must((&comparison{dir: d}).knownChain())
	practice := extended(d, live, func(c *meta.Config) {
		c.Salt, c.MemberKeys = []byte(meta.PracticeMark), nil
		for range c.Members {
			c.MemberKeys = append(c.MemberKeys, ed25519.PublicKey(setuptest.Public(identity.NewKey())))
		}
	})
	for _, known := range []chain{live, practice} {
		for _, running := range []chain{live, practice} {
			c := &comparison{dir: d, nodes: answersWith(running, running, running)}
			if err := c.checkSameCluster(known); (err == nil) != (known.newest.Sum == running.newest.Sum) {
				t.Errorf("the directory has CONFIG %d, and the nodes %d: %v", known.newest.Epoch, running.newest.Epoch, err)
			}
		}
	}
}

func TestARecoveryGivesEachFolderOnlyItsOwnKeys(t *testing.T) {
	d, s := newCluster(t)
	known := crypt.Must((&comparison{dir: d}).knownChain())
	s[host(1)][machine.Services[bundle.Node].Folder]["log.key"] = []byte("of a liar")
	s[host(5)]["job"] = bundle.Folder{"place": []byte("/tmp/edited")}
	r := &recovery{Recovery: Recovery{Dir: filepath.Join(t.TempDir(), "new"), Host: host(1), Machines: s}, chain: known}
	members := d.UncompromisedMembers()
	nodes := r.fetchNodes(t.Context(), members)
	must(t, r.checkAddresses(members))
	must(t, r.write(t.Context(), crypt.Must(r.topology(nodes))))

	fetched := crypt.Must(setup.View(r.Dir))
	if len(r.Missed) != 1 || !r.NewAuthority || fetched.MemberKey("n5") != nil || !slices.Equal(fetched.MemberKey("n4"), d.MemberKey("n4")) {
		t.Errorf("%+v", r.Recovered)
	}
	for _, path := range []func(setup.Layout) string{setup.Layout.LogKey, setup.Layout.Topology} {
		if got, want := crypt.Must(os.ReadFile(path(fetched.Layout()))), crypt.Must(os.ReadFile(path(d.Layout()))); !slices.Equal(got, want) {
			t.Errorf("%s differs from the lost one", path(fetched.Layout()))
		}
	}
	s.push(t, fetched, Push{}, "")
	s.push(t, fetched, Push{Renews: true}, "the new CA has not reached")

	members[4].API = net.JoinHostPort(host(1), "1")
	if err := r.checkAddresses(members); err == nil {
		t.Error("one machine's word counts for the address of n5")
	}
}
