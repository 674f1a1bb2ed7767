package install

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
)

// TestTheClusterIsTheAuthorityOnItsDirectory works on one running cluster with a foreign directory, with an old copy,
// and at last with none.
func TestTheClusterIsTheAuthorityOnItsDirectory(t *testing.T) {
	long.Slow(t)
	s := newGuideSite(t)
	s.typeGuide(guideCommands(t))
	s.refuseForeignDirectory()
	s.updateOldCopy()
	s.recoverLostDirectory()
}

// unchanged expects a command to be refused, and to leave the files of all machines as they are.
func (s *site) unchanged(line string, patterns ...string) {
	s.t.Helper()
	const list = `cksum "$SITE"/127.*/etc/dsv*/*`
	before := s.run("sh", "-c", list)
	if out := s.expect(5, line, patterns...); strings.Contains(out, "--replace") {
		s.t.Error("the refusal advises --replace")
	}
	if s.run("sh", "-c", list) != before {
		s.t.Errorf("%s has changed a machine", line)
	}
}

func (s *site) refuseForeignDirectory() {
	s.expect(0, "dsvctl init --offline --dir again --file topology.yaml >/dev/null")
	s.unchanged("dsvctl install --dir again", "directory of another cluster")
	s.unchanged("dsvctl install --dir again --replace all "+host(4), "directory of another cluster")
	s.unchanged("dsvctl certs renew --dir again --push", "directory of another cluster")
	s.unchanged("ssh "+host(4)+" 'sudo dsvctl install --replace certificates -' < again/bundles/"+host(4)+".tar", "another one")
	s.unchanged("dsvctl init --dir again --from "+host(1)+" --with prod/operator-1.key", "name a new directory")
}

func (s *site) updateOldCopy() {
	s.expect(0, "cp -a prod copy && mv prod/admin.token . && cp prod/operator-1.key .")
	s.replaceMember()
	out := s.expect(0, "dsvctl certs renew --dir copy --push", "taken over the cluster's members", host(6)+": node n6 serves")
	if strings.Contains(out, host(5)) {
		s.t.Error("the removed machine has got keys")
	}
	s.expect(0, "dsvctl install --dir prod", "taken over the newer certificates")
	s.unchanged("dsvctl install --dir copy", "lacks the member key of n6")
	if out := s.expect(0, "dsvctl init --dir copy --with operator-1.key --from "+host(2)); strings.Contains(out, "new one") {
		s.t.Error("a copy with the key of the CA has got another CA")
	}
	s.expect(0, "dsvctl install --dir copy")
}

func (s *site) recoverLostDirectory() {
	s.expect(0, "cp prod/ca/ca.crt old.crt && cp prod/people/alice.key . && mv prod lost")
	s.expect(1, "dsvctl init --dir prod --with again/operator-1.key --from "+host(1), "not a current operator key")
	s.expect(0, "dsvctl init --dir prod --with operator-1.key --from "+host(1), "has a new one beside the old")
	s.expect(0, "diff -r -x ca.crt -x n5 lost/keepers prod/keepers && diff -r -x ca.crt -x n5 lost/nodes prod/nodes")
	s.expect(0, "dsvctl token create workstation --prefix / --verb read --verb observe --out prod/token --admin-token-file operator-1.key")

	s.unchanged("dsvctl certs renew --dir prod --push", "the new CA has not reached")
	s.expect(0, "dsvctl certs push --dir prod")
	s.expect(0, "dsvctl secret get -n team/app GREETING --ca old.crt", "hello")
	s.unchanged("dsvctl certs renew --dir copy --push", "lacks the key of the newest certificate authority")
	s.unchanged("dsvctl certs authority remove --dir prod --yes", "must keep the older CA")
	s.unchanged("DSV_CA=old.crt dsvctl certs renew --dir prod --push", "the clients would be locked out")
	s.await("dsvctl status")

	s.expect(1, "dsvctl certs renew --dir prod --push", "locks out every client .* give --yes")
	s.expect(0, "dsvctl certs renew --dir prod --push --yes")
	s.expect(0, "dsvctl certs authority remove --dir prod --yes && dsvctl certs push --dir prod")
	s.unchanged("dsvctl nodes new-key n1 --dir copy --with operator-1.key --yes", "lacks the key of the certificate authority")
	s.await("dsvctl status")
	s.expect(0, "dsvctl secret get -n team/app GREETING", "hello")
	s.expect(0, "dsvctl unseal alice.key --check --cluster prod/people/cluster.yaml")
	s.expect(0, "dsvctl install --dir prod")
	s.expect(0, "dsvctl operator replace --dir prod --with operator-1.key --yes")
}
