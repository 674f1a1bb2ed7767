package install

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/pty"
)

const restoreLine = "dsvctl restore --install --with prod/operator-1.key --fingerprint $FINGERPRINT --dir new " +
	"--file topology.yaml --people 2/alice,bob,carol site-1/*.until-* site-2/* site-3/*"

const allNodesEnabled = "test $(ls $SITE/127.*/etc/systemd/system/multi-user.target.wants/dsvnode.service | wc -l) = 5"

// TestRestore loses a cluster, and brings it back with one command that is refused, killed and repeated.
func TestRestore(t *testing.T) {
	s := newGuideSite(t)
	s.typeGuide(guideCommands(t))
	s.backUp()
	s.refuseLiveCluster()
	s.loseEverything()

	s.expect(0, "echo old > "+s.path(host(5), "var/lib/dsv/root.check"))
	s.expect(5, restoreLine+" --keep-token none", host(5)+": the node's data directory /var/lib/dsv is not empty")
	s.expect(0, "rm "+s.path(host(5), "var/lib/dsv/root.check"))
	s.expect(5, restoreLine+" --keep-token none", "prod.log, prod.control of a cluster that may be live")
	s.expect(0, `rm -r new && sed -i 's/kafka: {/&topic_prefix: new., /' topology.yaml`)
	s.expect(7, restoreLine+" --keep-token none --ssh 'env SITE=$SITE/none ssh'", "no machine was changed", "No route to host")
	s.expect(0, "test -z \"$(ls -d $SITE/127.*/etc/dsv*)\"")

	first := s.onTerminal(restoreLine)
	first.answer("Type new to go on: ", "new")
	first.readUntil("starting the nodes")
	first.kill()
	s.checkBackupsArrived()

	second := s.onTerminal(restoreLine + " --keep-token list")
	s.await(allNodesEnabled)
	s.boot()
	said := second.readUntil("still sealed: n1, n2, n3")
	if strings.Contains(said, "sending") {
		t.Error("a backup was sent twice")
	}
	unseal := regexp.MustCompile(`dsvctl unseal KEY_FILE .*\.yaml`).FindString(said)
	for _, name := range []string{"alice", "carol"} {
		s.expect(0, strings.Replace(unseal, "KEY_FILE", "prod/people/"+name+".key", 1))
	}
	kept := regexp.MustCompile(`"(\w+)", named "everyday"`).FindStringSubmatch(second.readUntil("The log is not rebuilt yet"))[1]
	must(t, second.cmd.Wait())
	s.expect(0, "dsvctl log rebuild --dir new --with prod/operator-1.key --keep-token list", kept, "can be kept: 2")
	s.expect(5, restoreLine+" --keep-token none", "the backups differ", "--trust")

	third := s.onTerminal(restoreLine)
	third.answer("or none: ", "mistyped")
	third.answer("or none: ", kept)
	third.answer("yes or no: ", "yes")
	third.readUntil("the new topics are complete")
	third.kill()

	s.expect(0, restoreLine+" --trust n1,n2,n3 --keep-token "+kept, "rebuilt already", "The cluster is HEALTHY", "Left to do")
	s.checkRestored()
}

// TestRestoreForPractice gives all choices as flags, as a script does.
func TestRestoreForPractice(t *testing.T) {
	long.Only(t)
	s := newGuideSite(t)
	s.typeGuide(guideCommands(t))
	s.backUp()
	s.loseEverything()
	s.expect(0, `sed -i 's/kafka: {/&topic_prefix: new., /' topology.yaml`)

	const line = restoreLine + " --keep-token none --trust n1,n2,n3"
	restore := s.background(line + " --practice >said")
	s.await(allNodesEnabled)
	s.boot()
	s.await("grep 'dsvctl unseal' said")
	for _, name := range []string{"alice", "bob"} {
		s.expect(0, "dsvctl unseal prod/people/"+name+".key --cluster new/people/restored.yaml")
	}
	s.await("grep 'This was a practice' said")
	must(t, restore.Wait())

	s.env = append(s.env, "DSV_CA=new/ca/ca.crt")
	s.expect(0, "dsvctl secret get -n team/app GREETING --token-file new/token", "hello")
	s.expect(4, "dsvctl secret get -n team/app GREETING --token-file prod/token")
	s.expect(0, line+" --practice", "rebuilt already", "This was a practice")
	s.expect(5, line, "was made for practice")
}

// backUp makes a set whose backups differ. That of n1 is incremental.
func (s *site) backUp() {
	const backUp = "dsvctl backup n%d --out site-%[1]d --cluster prod/people/cluster.yaml --admin-token-file prod/admin.token"
	s.expect(0, "mkdir site-1 site-2 site-3")
	s.expect(0, fmt.Sprintf(backUp, 1))
	s.expect(0, "printf late | dsvctl secret create -n team/app LATE -")
	s.await("dsvctl status")
	for i := 1; i <= 3; i++ {
		s.expect(0, fmt.Sprintf(backUp, i)+" --incremental")
		s.expect(0, fmt.Sprintf("dsvctl secret generate team/app:AFTER_%d", i))
	}
	id := regexp.MustCompile(`id: (\w{64})`).FindStringSubmatch(read(s.t, s.path("workstation/prod/people/cluster.yaml")))[1]
	s.env = append(s.env, "FINGERPRINT="+id, "AWS_EC2_METADATA_DISABLED=true")
}

func (s *site) refuseLiveCluster() {
	s.expect(1, restoreLine, "--keep-token is missing")
	s.expect(1, strings.Replace(restoreLine, "operator-1.key", "keys/log.key", 1)+" --keep-token none", "was not an operator key")
	s.expect(1, restoreLine+" --keep-token none --trust n1,n9", "--trust must name")
	s.expect(5, strings.Replace(restoreLine, "--dir new", "--dir prod", 1)+" --keep-token none", "a cluster that has already run")
	s.expect(5, restoreLine+" --keep-token none", host(1)+": /etc/dsv has the files of another cluster")
}

// loseEverything leaves machines with only the programs, the users and empty data directories.
func (s *site) loseEverything() {
	s.cutPower()
	// A node that was killed during a write has left a hidden file, which * would not match.
	s.expect(0, "cd $SITE && rm -r 127.*/etc/dsv* 127.*/etc/systemd && find 127.*/var/lib/dsv -mindepth 1 -delete")
}

func (s *site) checkBackupsArrived() {
	for i := 1; i <= 5; i++ {
		m := &machine.Machine{Root: s.path(host(i))}
		user, err := m.User("dsv")
		must(s.t, err)
		info, err := os.Stat(m.Path("/var/lib/dsv/restore.dsvbackup"))
		if arrived := err == nil && machine.OwnerOf(info) == user; arrived != (i <= 3) {
			s.t.Errorf("the backup on machine %d: %v", i, err)
		}
	}
	s.expect(0, `test -z "$(find new -name '*dsvbackup*')" && grep -q 'a restore is under way' new/bundles/`+host(1)+".tar")
}

// checkRestored also repeats the command after its end, and on machines that were lost once more.
func (s *site) checkRestored() {
	s.env = append(s.env, "DSV_CA=new/ca/ca.crt")
	s.expect(0, "dsvctl secret get -n team/app LATE --token-file prod/token", "late")
	s.expect(0, "dsvctl secret get -n team/app GREETING --token-file new/token", "hello")
	s.expect(0, "dsvctl token list --token-file new/token", "administrator")
	s.expect(4, "dsvctl token create --name x --verb read --prefix a --admin-token-file prod/admin.token")
	s.expect(0, "dsvctl unseal new/people/alice.key --check")
	s.expect(1, "grep 'a restore is under way' new/bundles/*.tar")
	s.expect(0, "dsvctl install --dir new", "dsvnode.service is enabled already")
	s.expect(0, restoreLine+" --keep-token none", "no backup is read again", "The cluster is HEALTHY")
	s.expect(5, restoreLine+" --keep-token none --practice", "was not made for practice")
	s.loseEverything()
	s.expect(5, restoreLine+" --keep-token none", "start over with a new directory")
}

// typed is a command that a person has typed at a terminal.
type typed struct {
	t       *testing.T
	cmd     *exec.Cmd
	control *os.File
}

func (s *site) onTerminal(line string) typed {
	control, tty := pty.Open(s.t)
	cmd := s.command("sh", "-c", "exec "+line)
	cmd.Stdin = tty
	cmd.Stdout = tty
	cmd.Stderr = tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(s.t, cmd.Start())
	s.t.Cleanup(func() { _ = cmd.Process.Kill() })
	return typed{s.t, cmd, control}
}

// readUntil returns what the command writes, up to text.
func (c typed) readUntil(text string) string {
	c.t.Helper()
	must(c.t, c.control.SetReadDeadline(time.Now().Add(long.Timeout)))
	var seen []byte
	for b := make([]byte, 1); !bytes.HasSuffix(seen, []byte(text)); seen = append(seen, b[0]) {
		if _, err := c.control.Read(b); err != nil {
			c.t.Fatalf("%q did not come: %v\n%s", text, err, seen)
		}
	}
	c.t.Logf("at the terminal:\n%s", seen)
	return string(seen)
}

func (c typed) answer(question, text string) {
	c.t.Helper()
	c.readUntil(question)
	_, err := c.control.WriteString(text + "\n")
	must(c.t, err)
}

// kill ends the command and the ssh that it has started.
func (c typed) kill() {
	must(c.t, syscall.Kill(-c.cmd.Process.Pid, syscall.SIGKILL))
	_ = c.cmd.Wait()
}
