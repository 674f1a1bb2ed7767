package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func initWithBackups(t *testing.T, places string) (dir, said string, _ error) {
	o := Options{Dir: filepath.Join(t.TempDir(), "prod"), Offline: true, Bundles: true}
	o.Topology.Cluster.Name = "prod"
	o.Topology.Log.Brokers = []string{"kafka:9094"}
	o.Topology.Nodes = crypt.Must(ParseNodes("n1=m1,n2=m2,n3=m3,n4=m4,n5=m5"))
	o.Topology.Keepers.Keepers = crypt.Must(ParseKeepers("k1=m1,k2=m2,k3=m3"))
	if err := SetBackups(o.Topology.Nodes, strings.Split(places, ",")); err != nil {
		return "", "", err
	}
	var out strings.Builder
	err := Run(t.Context(), o, &out)
	return o.Dir, out.String(), err
}

func TestInitRefusesBackupsThatCannotWork(t *testing.T) {
	for places, want := range map[string]string{
		"n1=/mnt/a,n2=/mnt/b":                                     "needs the backups of 3",
		"n1=s3://b/1,n2=s3://b/2,n3=s3://b":                       "they would reveal every secret",
		"n1=/mnt/a,n2=/mnt/b,n3=backups":                          "absolute path",
		"n1=/mnt/a,n2=/mnt/b,n3=/mnt/$HOME x":                     "absolute path",
		"n1=/mnt/a,n2=/mnt/b,n3=/tmp/c":                           "must not lie in /tmp",
		"n1=/mnt/a,n2=/mnt/b,n9=/mnt/c":                           "none of the nodes",
		"n1=/mnt/a,n2=/mnt/b,n3=/mnt/c":                           "Add --backups n4=PLACE,n5=PLACE",
		"n1=/mnt/s/a,n2=/mnt/s/b,n3=/mnt/s/c,n4=/mnt/d,n5=/mnt/e": "n1, n2, n3 all go to /mnt/s, where",
		"n1=s3://b/1,n2=s3://b/2,n3=/mnt/c,n4=/mnt/d":             "n1, n2 all go to s3://b, whose loss",
		"n1=/mnt/a,n1=/mnt/b":                                     "twice",
	} {
		if dir, _, err := initWithBackups(t, places); err == nil || !strings.Contains(err.Error(), want) || Exists(dir) {
			t.Errorf("%s: got %v, want %q and no directory", places, err, want)
		}
	}
}

func TestOnlyItsMachineGetsTheCredentialsOfAJob(t *testing.T) {
	dir, said, err := initWithBackups(t, "n1=/mnt/share/n1,n2=/mnt/share/n2,n3=s3://c/dsv,n4=/mnt/d,n5=/mnt/e")
	if err != nil || strings.Contains(said, "WARNING") || !strings.Contains(said, "n3.env") {
		t.Fatalf("%v\n%s", err, said)
	}
	d := crypt.Must(View(dir))
	if !d.HasBackups() {
		t.Error("the directory has no backups")
	}
	write := func(text string) {
		path := d.Layout().BackupCredentials("n3")
		_ = os.Mkdir(filepath.Dir(path), 0o700)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("# site C\nAWS_SECRET_ACCESS_KEY=sesame\n")
	for _, m := range d.Machines() {
		archive := string(crypt.Must(d.Bundle(m)))
		if strings.Contains(archive, "sesame") != (m.Host == "m3") || strings.Contains(archive, "backup_job") != m.RunsDSV() {
			t.Errorf("%s has the wrong job", m.Host)
		}
	}
	write("export AWS_SECRET_ACCESS_KEY=sesame\n")
	if _, err := d.Bundle(d.Machines()[2]); err == nil || strings.Contains(err.Error(), "sesame") {
		t.Errorf("a line that systemd would skip gives %v", err)
	}
	if err := d.NoteRestore(nil, true); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(crypt.Must(d.Bundle(d.Machines()[0]))), "backup_job") {
		t.Error("a cluster for practice gets a job")
	}
}
