package install

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/kafka"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/programs"
)

var apacheKafka = flag.Bool("apache-kafka", false, "follow the guide with Apache Kafka, and not the embedded broker")

// guideCommands returns the commands that install a cluster with a Kafka of its own. The guide's first block creates the
// directory. Its second needs a running systemd, which the drills in ../systemd have, so the machines here get their
// package and their files in separate steps, as every release can do it.
func guideCommands(t *testing.T) []string {
	_, page, _ := strings.Cut(read(t, filepath.Join(checkout(t), "docs/install/kafka.md")), "\n## Install\n")
	block := regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(page)[1]
	commands := []string{"sudo dpkg -i dsv.deb"}
	for i := 1; i <= 5; i++ {
		commands = append(commands, fmt.Sprintf("ssh vault%d 'cat > dsv.deb && sudo dpkg -i dsv.deb' < dsv.deb", i))
	}
	// A here-document belongs to its command.
	commands = append(commands, regexp.MustCompile(`.*<<EOF\n(?s:.*?)\nEOF|.+`).FindAllString(block, -1)...)
	return append(commands,
		"dsvctl install --dir prod --no-start",
		"dsvctl doctor --dir prod",
		"dsvctl install --dir prod",
		"export DSV_ADDR=https://vault1:8400,https://vault2:8400 DSV_CA=prod/ca/ca.crt DSV_TOKEN_FILE=prod/token",
		"dsvctl status",
		"printf hello | dsvctl secret create -n team/app GREETING -",
		"dsvctl unseal prod/people/alice.key --check")
}

// newGuideSite returns a site whose workstation has the package that the guide installs.
func newGuideSite(t *testing.T) *site {
	s := newSite(t)
	bin, err := programs.Dir()
	must(t, err)
	s.run("install", "-D", "-t", s.path("programs"), filepath.Join(bin, "dsvctl"), filepath.Join(bin, "dsvnode"), filepath.Join(bin, "dsvkeeper"))
	write(t, s.path("workstation/dsv.deb"), "")
	return s
}

func TestGuide(t *testing.T) {
	commands := guideCommands(t)
	s := newGuideSite(t)
	s.follow(commands)
	s.renewCertificates()
	if long.Enabled() {
		s.diagnoseFaults()
		s.replaceMember()
	}
	s.openAfterPowerCut()
}

// follow types the guide, and has the doctor check the result.
func (s *site) follow(commands []string) {
	s.typeGuide(commands)
	s.expect(0, "dsvctl doctor --dir prod --verbose "+host(1),
		"node n1 listens", "keeper k1 listens", "reaches node n2, .* keeper k3", "agrees with the nodes", "2 partitions answer")
}

// typeGuide types the guide, with this site's addresses.
func (s *site) typeGuide(commands []string) {
	addresses := []string{`"kafka1:9094", "kafka2:9094", "kafka3:9094"`, `"` + s.startKafka() + `"`}
	for i := 1; i <= 5; i++ {
		s.addMachine(s.t, host(i))
		name, port := fmt.Sprint("vault", i), s.freePorts()
		addresses = append(addresses,
			"host: "+name, fmt.Sprintf("host: %s, ports: {api: %d}", host(i), port),
			name+":8400", fmt.Sprintf("%s:%d", host(i), port),
			name+":8410", fmt.Sprintf("%s:%d", host(i), port+3),
			name, host(i))
	}
	for _, line := range commands {
		line = strings.NewReplacer(addresses...).Replace(line)
		switch {
		case strings.HasPrefix(line, "export "):
			s.env = append(s.env, strings.Fields(line)[1:]...)
		case line == "dsvctl status":
			s.await(line)
		case strings.HasPrefix(line, "dsvctl doctor") && len(s.running) > 0:
			s.t.Fatal("a unit was enabled before the doctor came")
		default:
			s.expect(0, line)
		}
		s.boot()
	}
	s.expect(0, "dsvctl secret get -n team/app GREETING", "hello")
}

// startKafka starts a Kafka with a CA of its own, and gives the workstation a login.
func (s *site) startKafka() (address string) {
	ca, err := identity.NewCA("corp", time.Hour)
	must(s.t, err)
	issue := func(role identity.Role, dir string, names ...string) identity.Files {
		cert, key, err := ca.Issue(role, "kafka", []string{"127.0.0.1"}, time.Hour)
		must(s.t, err)
		files := identity.Files{CA: s.path(dir, names[0]), Cert: s.path(dir, names[1]), Key: s.path(dir, names[2])}
		must(s.t, identity.WriteFiles(files, identity.WithBrokerCAs(ca.PEM()), cert, key))
		return files
	}
	issue(identity.RoleOperator, "workstation", "kafka-ca.crt", "kafka.crt", "kafka.key")
	id, err := identity.Load(issue(identity.RoleBroker, "", "ca.pem", "cert.pem", "key.pem"))
	must(s.t, err)
	if *apacheKafka {
		cluster, err := kafka.Start(s.t.Context(), kafka.Options{Dir: s.path("kafka"), TLSDir: s.base})
		must(s.t, err)
		s.t.Cleanup(func() { _ = cluster.Stop() })
		return cluster.TLSBrokers()[0]
	}
	broker, err := commitlog.StartBroker(commitlog.BrokerConfig{Memory: true, TLS: id.ServerTLS(func(identity.ID) error { return nil })})
	must(s.t, err)
	s.t.Cleanup(func() { _ = broker.Close() })
	return broker.Addrs()[0]
}

func (s *site) renewCertificates() {
	out := s.expect(0, "dsvctl certs renew --dir prod --push --certificate-life 500d")
	if n := strings.Count(out, "serves with a certificate"); n != 8 {
		s.t.Errorf("%d of 8 processes serve with a new certificate", n)
	}
	// The bundle has followed, so installing it by hand changes nothing.
	s.expect(0, fmt.Sprintf("ssh %[1]s 'sudo dsvctl install -' < prod/bundles/%[1]s.tar", host(1)), "enabled already")
}

func (s *site) diagnoseFaults() {
	s.expect(7, "dsvctl certs push --dir prod --ssh 'env SITE=$SITE/none ssh' "+host(4),
		"No route to host", "run: dsvctl certs push --dir prod --ssh .* "+host(4))

	must(s.t, os.Chown(s.path(host(4), "etc/dsv/log.key"), 0, 0))
	keeper := host(3) + " dsvkeeper.service"
	must(s.t, s.running[keeper].Process.Kill())
	_ = s.running[keeper].Wait()
	delete(s.running, keeper)
	out := s.expect(6, "dsvctl doctor --dir prod", "the user dsv cannot read .*log.key", "2 failures")
	if strings.Count(out, "keeper k3 refuses connections") != 1 {
		s.t.Error("the doctor must tell once that k3 is off")
	}
	s.expect(0, "dsvctl install --dir prod "+host(4))
	s.boot()
	s.await("dsvctl status")
	s.expect(0, "dsvctl doctor --dir prod")
}

// replaceMember puts n6 in the place of n5, and tells no custodian.
func (s *site) replaceMember() {
	s.addMachine(s.t, host(6))
	s.expect(0, "ssh "+host(6)+" 'cat > dsv.deb && sudo dpkg -i dsv.deb' < dsv.deb")
	replace := s.background(fmt.Sprintf("dsvctl member replace n5 n6=%s:%d --yes --dir prod --with prod/operator-1.key", host(6), s.freePorts()))
	s.await("test -f prod/bundles/" + host(6) + ".tar")
	s.expect(0, "dsvctl install --dir prod "+host(6))
	s.boot()
	s.await("test ! -f prod/bundles/" + host(5) + ".tar")
	must(s.t, replace.Wait())
	s.run("systemctl", "--root="+s.path(host(5)), "disable", "dsvnode")
	for _, i := range []int{1, 2, 3, 4, 6} {
		s.await("grep removed " + s.path(host(i), "var/lib/dsv/members.yaml"))
	}
	s.expect(0, "dsvctl unseal prod/people/carol.key --check", "n5 was removed", `n6 .* has its root key +good`)
	s.expect(0, "dsvctl doctor --dir prod")
}

// openAfterPowerCut has two services unseal the nodes. The KMS of one comes back late.
func (s *site) openAfterPowerCut() {
	s.cutPower()
	const wait = "dsvctl unseal --wait --interval 200ms "
	s.background("env CREDENTIALS_DIRECTORY=prod/people " + wait + "--key-credential alice.key 2>alice.log")
	s.expect(0, "cp prod/people/bob.key kms")
	bob := s.background(wait + "--key-command 'cat kms' 2>bob.log")
	s.await("grep watching bob.log && mv kms kms-off")

	s.boot()
	s.await(`test "$(grep -c 'needs 1 more key custodian' alice.log)" = 5 && grep 'trying again' bob.log`)
	s.expect(0, "mv kms-off kms")
	s.await("dsvctl status")
	s.expect(0, "dsvctl secret get -n team/app GREETING", "hello")

	must(s.t, bob.Process.Signal(syscall.SIGTERM))
	must(s.t, bob.Wait())
	s.expect(0, "cat bob.log", "n1: gave it the share of bob")
}
