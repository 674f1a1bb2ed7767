package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/tests/kit/long"
)

// runJob runs an instance of the backup unit of machine i as systemd would, and returns its output.
func (s *site) runJob(i int, instance string) (string, error) {
	m := &machine.Machine{Root: s.path(host(i))}
	env := map[string]string{}
	for line := range strings.Lines(read(s.t, m.Path("/etc/dsv-backup-job/job.env"))) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		env[name] = value
	}
	line := regexp.MustCompile(`ExecStart=(.*)`).FindStringSubmatch(read(s.t, m.Path("/etc/systemd/system", machine.BackupService)))[1]
	line = os.Expand(strings.ReplaceAll(line, "%i", instance), func(name string) string { return env[name] })
	args := strings.Fields(absolutePath.ReplaceAllString(line, "${1}"+m.Root+"/"))
	user, err := m.User("dsv-backup")
	must(s.t, err)
	cmd := &exec.Cmd{Path: args[0], Args: args, Dir: m.Root, Env: []string{}}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(user.UID), Gid: uint32(user.GID)}}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// awaitJobs repeats the jobs of some machines, as their timers do, until each has printed some words.
func (s *site) awaitJobs(words string, machines ...int) {
	s.t.Helper()
	for _, i := range machines {
		for deadline := time.Now().Add(long.Timeout); ; time.Sleep(200 * time.Millisecond) {
			out, err := s.runJob(i, "due")
			if err == nil && strings.Contains(out, words) {
				break
			}
			if time.Now().After(deadline) {
				s.t.Fatalf("the job of machine %d does not say %q: %v\n%s", i, words, err, out)
			}
		}
	}
}

func (s *site) wantIdleJobs() {
	s.t.Helper()
	s.await("dsvctl status >status && grep 'newest complete set is' status && ! grep 'backups of' status")
	for i := 1; i <= 3; i++ {
		if out, err := s.runJob(i, "due"); err != nil || out != "" {
			s.t.Errorf("the job of machine %d has something to do: %v\n%s", i, err, out)
		}
	}
}

// TestBackupJobs adds backups to a running cluster, changes the cluster, and restores it from what the jobs wrote.
func TestBackupJobs(t *testing.T) {
	long.Slow(t)
	s := newGuideSite(t)
	s.typeGuide(guideCommands(t))
	s.expect(0, `mkdir safe && mv prod/admin.token prod/operator-?.key safe && echo 'keep_backups: 30d' >> prod/cluster.yaml`)
	s.expect(0, `sed -i -E 's,^( *)- id: n([1-3])$,&\n\1  backups: /mnt/site-\2,' prod/cluster.yaml`)
	s.expect(0, "dsvctl install --dir prod", "dsv-backup-job.timer is enabled", "dsvctl install --dir prod --backups n4=PLACE,n5=PLACE")
	s.expect(0, "dsvctl install --dir prod --backups n4=/mnt/site-4 >said 2>&1 && ! grep 'backups are at risk' said")
	s.expect(0, `sed -i '/site-4/d' prod/cluster.yaml && dsvctl install --dir prod`, host(4)+": removed the backup job")
	s.expect(0, "test $(ls $SITE/*/etc/systemd/system/timers.target.wants/* $SITE/*/etc/dsv/backup-job.pub | wc -l) = 6")
	s.awaitJobs("no complete backup", 1, 2, 3)
	s.wantIdleJobs()
	s.await("dsvctl status | grep 'only n1, n2, n3 have recent backups'")

	jobKey := s.path(host(1), "etc/dsv-backup-job/job.key")
	for _, node := range []string{"n2", "n4"} {
		if out, code := s.try("dsvctl backup " + node + " --out safe --cluster prod/people/cluster.yaml --job-key " + jobKey); code == 0 {
			t.Errorf("the key of n1's job fetches the backup of %s:\n%s", node, out)
		}
	}

	s.expect(0, "truncate -s -1 $SITE/"+host(2)+"/mnt/site-2/*")
	s.awaitJobs("cannot be read", 2)
	s.wantIdleJobs()

	s.expect(0, "dsvctl operator replace --yes --dir prod --with safe/operator-1.key")
	s.await("dsvctl status | grep 'backups of n1, n2, n3 are from before a change'")
	s.awaitJobs("have changed", 1, 2, 3)
	s.wantIdleJobs()

	s.expect(0, "dsvctl people set 2/alice,bob,dave --dir prod && dsvctl install --dir prod --replace people.pub")
	s.awaitJobs("have changed", 1, 2, 3)
	s.expect(0, "dsvctl certs authority add --dir prod && dsvctl certs push --dir prod")
	s.expect(0, "test $(grep -c BEGIN $SITE/"+host(1)+"/etc/dsv-backup-job/cluster.yaml) = 4")

	place := s.path(host(1), "mnt/site-1")
	files, err := filepath.Glob(place + "/*")
	must(t, err)
	must(t, os.Rename(files[0], place+"/prod-n1-2020-01-01T020000.000Z.dsvbackup"))
	s.awaitJobs("deleted "+place+"/prod-n1-2020", 1)

	s.expect(0, "printf late | dsvctl secret create -n team/app LATE -")
	for i := 1; i <= 3; i++ {
		if out, err := s.runJob(i, "now"); err != nil || !strings.Contains(out, ".until-") {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	restore := s.restoreFromPlaces()
	s.awaitJobs("no complete backup", 1, 2, 3)
	s.wantIdleJobs()

	// The newest backups in the places are now those of the restored cluster.
	s.expect(0, restore+" "+backupPlaces, "no backup is read again", "The cluster is HEALTHY")
	s.expect(5, restore+" $(ls -t "+place+"/*.dsvbackup | head -1)", "a cluster that has already run")
	s.expect(5, strings.Replace(restore, "--dir new", "--dir prod", 1)+" "+backupPlaces, "a cluster that has already run")
	s.loseEverything()
	s.expect(5, restore+" "+backupPlaces, "start over with a new directory")
}

const backupPlaces = "$SITE/*/mnt/site-[123]"

// restoreFromPlaces returns the command that it has run, without the backups.
func (s *site) restoreFromPlaces() string {
	fingerprint := regexp.MustCompile(`fingerprint: (\w{64})`).FindStringSubmatch(read(s.t, s.path("workstation/prod/cluster.yaml")))[1]
	s.loseEverything()
	s.expect(0, `sed -i -E 's/kafka: \{/&topic_prefix: new., /; s,id: n([1-3]),&\, backups: /mnt/site-\1,' topology.yaml`)
	line := fmt.Sprintf("dsvctl restore --install --with safe/operator-1.key --fingerprint %s --dir new "+
		"--file topology.yaml --keep-token none --trust n1,n2,n3", fingerprint)
	restore := s.background(line + " " + backupPlaces + " >said 2>&1")
	s.await(allNodesEnabled + " || { cat said; false; }")
	s.boot()
	s.await("grep 'dsvctl unseal' said")
	for _, name := range []string{"alice", "bob"} {
		s.expect(0, "dsvctl unseal prod/people/"+name+".key --cluster new/people/restored.yaml")
	}
	s.await("grep 'Left to do' said || { cat said; false; }")
	must(s.t, restore.Wait())
	s.env = append(s.env, "DSV_CA=new/ca/ca.crt", "DSV_TOKEN_FILE=new/token")
	s.expect(0, "dsvctl secret get -n team/app LATE", "late")
	return line
}
