package install

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/compat/release"
)

// testUpgrade installs five machines with the package of the release before. apt must then choose the package deb by
// its version, and install it under the running processes.
func testUpgrade(t *testing.T, deb string) {
	s := newSite(t)
	s.run("cp", onlyFile(t, release.Latest().Dist(t), "*.deb"), "dsv.deb")
	s.typeGuide(guideCommands(t))
	s.offer(s.path("workstation/dsv.deb"), deb)

	build := regexp.QuoteMeta(buildVersion(t))
	for i := 1; i <= 5; i++ {
		s.upgradePackage(host(i))
		s.expect(0, fmt.Sprintf("dsvctl nodes may-stop n%d --wait 2m", i))
		s.restart(host(i), "dsvnode.service")
		s.await(fmt.Sprintf("dsvctl status | grep -E '^n%d[* ].* dsv %s '", i, build)) // This is still the old dsvctl.
		s.await("dsvctl status")
	}
	s.expect(0, "dsvctl doctor --dir prod")
	s.expect(0, aptUpgrade, "1 upgraded")
	levelSince := build
	if release.Latest().Level == format.Newest { // The log goes on naming the version that has activated its level.
		levelSince = regexp.QuoteMeta(release.Latest().Name + ".")
	}
	s.expect(0, "dsvctl log upgrade --yes --dir prod --with prod/operator-1.key", fmt.Sprintf("level %d, which dsv %s", format.Newest, levelSince))
	s.expect(0, "dsvctl doctor --dir prod", host(5)+": .* dsvctl "+build)
	s.openAfterPowerCut() // The keepers change their program too, and the secret must come from the disks.
}

const aptUpgrade = "sudo apt-get -qq update && sudo apt-get -y upgrade"

// offer puts packages into the repository that apt reads on all machines.
func (s *site) offer(debs ...string) {
	var index strings.Builder
	for i, deb := range debs {
		name := fmt.Sprintf("dsv-%d.deb", i)
		content := read(s.t, deb)
		write(s.t, s.path("repository", name), content)
		fmt.Fprintf(&index, "%s\nFilename: ./%s\nSize: %d\nSHA256: %x\n\n",
			s.run("dpkg-deb", "--field", deb), name, len(content), sha256.Sum256([]byte(content)))
	}
	write(s.t, s.path("repository/Packages"), index.String())
}

// upgradePackage checks that apt's upgrade keeps a machine's configuration and data, and creates the new users.
func (s *site) upgradePackage(host string) {
	// The node is paused, so that only the package can change its files.
	node := s.running[host+" dsvnode.service"].Process
	must(s.t, node.Signal(syscall.SIGSTOP))
	s.await(fmt.Sprintf("! grep -h ^State: /proc/%d/task/*/status | grep -v stopped", node.Pid))
	machine := shell{t: s.t, dir: s.path(host)}
	const list = `find etc/dsv* etc/systemd var/lib/dsv -printf '%p %m %U:%G %l\n' -type f -exec cksum {} +`
	before := machine.run("sh", "-c", list)
	s.expect(0, "ssh "+host+" '"+aptUpgrade+"'", "1 upgraded")
	if after := machine.run("sh", "-c", list); after != before {
		s.t.Errorf("the package has changed files of %s. Before:\n%s\nAfter:\n%s", host, before, after)
	}
	must(s.t, node.Signal(syscall.SIGCONT))

	for line := range strings.Lines(read(s.t, s.path(host, "usr/lib/sysusers.d/dsv.conf"))) {
		machine.run("grep", "^"+strings.Fields(line)[1]+":", "etc/passwd")
	}
}

func (s *site) restart(host, unit string) {
	name := host + " " + unit
	must(s.t, s.running[name].Process.Signal(syscall.SIGTERM))
	must(s.t, s.running[name].Wait())
	delete(s.running, name)
	s.boot()
}
