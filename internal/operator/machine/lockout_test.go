package machine

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/need"
)

// serve stands in for a process that keeps the files which a folder has now, and returns its address.
func serve(t *testing.T, folder string) string {
	settings := crypt.Must(identity.Load(setup.Identity(folder))).ServerTLS(func(identity.ID) error { return nil })
	listener := crypt.Must(tls.Listen("tcp", "127.0.0.1:0", settings))
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			running.Go(func() {
				defer conn.Close()
				_, _ = io.Copy(io.Discard, conn)
			})
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

// nodeBundle returns the part for the node of the first machine's bundle, with these peers.
func nodeBundle(archive []byte, peers ...string) *bundle.Bundle {
	b := decoded(archive, nil)
	b.Peers = peers
	maps.DeleteFunc(b.Folders, func(role bundle.Role, _ bundle.Folder) bool { return role != bundle.Node })
	return b
}

func TestNoFlagUndoesAChangeOfTheAuthority(t *testing.T) {
	dir, f, off := newCluster(t), newFixture(t), newFixture(t)
	now := func() *bundle.Bundle { return decoded(dir.Bundle(dir.Machines()[0])) }
	certificates := Options{Replace: []string{ReplaceCertificates}}
	first := now()
	must(t, f.Install(t.Context(), first, Options{}))
	must(t, off.Install(t.Context(), first, Options{}))

	must(t, dir.AddCA())
	must(t, dir.Renew(0))
	both := now()
	must(t, f.Install(t.Context(), both, certificates))
	f.refuses(first, "never had", ReplaceAll)

	must(t, dir.DropCA())
	must(t, f.Install(t.Context(), now(), certificates))
	f.refuses(first, "never had", ReplaceAll)
	f.refuses(both, "has dropped a certificate authority", ReplaceAll)

	// A machine that has missed the whole change catches up.
	must(t, off.Install(t.Context(), now(), certificates))
	off.has("/etc/dsv/tls.crt", f.files()["/etc/dsv/tls.crt"])
}

func TestANodeKeepsItsFilesIfAPeerWouldRefuseTheNewOnes(t *testing.T) {
	t.Parallel()
	dir, f := newCluster(t), newFixture(t)
	m1 := dir.Machines()[0]
	must(t, f.Install(t.Context(), nodeBundle(crypt.Must(dir.Bundle(m1))), Options{}))
	unrestarted := serve(t, dir.Layout().Broker())
	must(t, dir.AddCA())
	restarted := serve(t, dir.Layout().Broker())
	must(t, dir.Renew(0))

	f.refuses(nodeBundle(crypt.Must(dir.Renewal(m1)), restarted, unrestarted), "would lose its connections to "+unrestarted+".")
	f.refuses(nodeBundle(crypt.Must(dir.Bundle(m1)), unrestarted), "would lose its connections", ReplaceAll)
	must(t, f.Install(t.Context(), nodeBundle(crypt.Must(dir.Bundle(m1)), restarted), Options{Replace: []string{ReplaceCertificates}}))

	// That broker still has a certificate from the older CA.
	must(t, dir.DropCA())
	f.refuses(nodeBundle(crypt.Must(dir.Renewal(m1)), restarted), "would lose its connections")
}

func TestARenewalTakesNoNameFromClients(t *testing.T) {
	dir, f := newCluster(t), newFixture(t)
	dir.Topology.Names = []string{"dsv.example.com"}
	must(t, dir.Renew(0))
	must(t, f.Install(t.Context(), decoded(dir.Bundle(dir.Machines()[0])), Options{}))
	dir.Topology.Names = nil
	must(t, dir.Renew(0))
	f.refuses(decoded(dir.Renewal(dir.Machines()[0])), "lock out the clients that connect to dsv.example.com")
}

func TestAFailedRenewalPutsTheOldFilesBack(t *testing.T) {
	dir, f := newCluster(t), newFixture(t)
	m1 := dir.Machines()[0]
	must(t, f.Install(t.Context(), decoded(dir.Bundle(m1)), Options{}))
	_, port, _ := net.SplitHostPort(serve(t, dir.Layout().Keeper("k1")))
	f.write("/etc/systemd/system/dsvkeeper.service.d/override.conf", "Environment=DSV_KEEPER_LISTEN=127.0.0.1:"+port)
	must(t, dir.Renew(0))

	before := f.files()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond) // That keeper never loads new files.
	defer cancel()
	err := f.Install(ctx, decoded(dir.Renewal(m1)), Options{})
	if !strings.Contains(fmt.Sprint(err), "the old files are back, because keeper k1") || !maps.Equal(before, f.files()) {
		t.Errorf("%v; the files are as before: %v", err, maps.Equal(before, f.files()))
	}
}

func TestReadTakesOnlyTheRegularFilesOfAFolder(t *testing.T) {
	need.Program(t, "dpkg") // The script needs the tools of Debian.
	f := newFixture(t)
	f.write("/etc/dsv/ca.crt", "public")
	f.write("/etc/dsv/data/root.check", "deeper")
	f.write("/etc/shadow", "private")
	must(t, os.Symlink(f.Path("/etc/shadow"), f.Path("/etc/dsv/tls.key")))
	for want, args := range map[string][]string{
		`map["ca.crt":"public"]`:  {f.Path("/etc/dsv"), "."},
		`map["shadow":"private"]`: {f.Path("/etc"), "none", "shadow"},
		`map[]`:                   {f.Path("/none"), "."},
	} {
		line := crypt.Must(exec.Command("sh", "-c", remoteFunctions+callLine("read_folder", args...)).Output())
		if got, err := unpackFolder(line[len("folder "):]); err != nil || fmt.Sprintf("%q", got) != want {
			t.Errorf("%q gave %q, %v", args, got, err)
		}
	}
}
