package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// The script finds its files relative to its own place, so this test touches only a temporary folder.
func TestBrokerStartsOnlyWithItsOwnDisk(t *testing.T) {
	need.Program(t, "findmnt")
	root, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	s := shell{t, root, []string{"PATH=" + root + "/tools:" + os.Getenv("PATH")}}
	put := func(name, text string) { write(t, filepath.Join(root, name), text) }
	const script, data = "usr/bin/dsv-kafka", "var/lib/kafka/"
	is := func(want string) {
		t.Helper()
		if got := s.run("sh", script, "state"); got != want {
			t.Errorf("the disk is %s, want %s", got, want)
		}
	}
	unusable := func(why string) {
		t.Helper()
		s.fails(why, "sh", script, "claim")
		s.fails(why, "sh", script, "format", "id", "--lost")
	}
	put(script, read(t, programs.InRoot("tools/dist/kafka/dsv-kafka")))
	put("tools/systemctl", "#!/bin/sh\necho a format has begun; exit 1\n")
	put("tools/findmnt", "#!/bin/sh\n[ $1 != --task ] || exec test -e mounted\nPATH=${PATH#*:}\nexec findmnt \"$@\"\n")

	put("etc/kafka-dsv/server.properties", "log.dirs=/srv/kafka\n")
	unusable("must keep all data")
	put("etc/kafka-dsv/server.properties", "log.dirs = /var/lib/kafka\r\n")
	put("etc/fstab", "none "+root+"/var/lib tmpfs defaults 0 0\n")
	unusable("is not mounted")
	put("mounted", "")
	put(data+"lost+found/1", "")
	unusable("fsck has put")
	s.run("rm", data+"lost+found/1")
	put(data+"bootstrap.checkpoint", "")
	is("new")
	s.fails("is empty", "sh", script, "claim")

	put(data+"meta.properties", "directory.id=first\n")
	is("formatted")
	s.run("sh", script, "claim")
	is("used")
	s.run("test", "!", "-e", data+"lost+found")
	put(data+"prod.log-0/0.log", "")
	unusable("lost Kafka's metadata")
	put(data+"__cluster_metadata-0/0.log", "")
	s.run("sh", script, "format", "id", "--lost")
	put(data+"meta.properties", "directory.id=second\n")
	unusable("is not the disk")
	s.run("rm", data+"meta.properties")
	unusable("has files")

	s.run("rm", "-r", data, "mounted", "etc/fstab")
	unusable("is not mounted")
	put("mounted", "")
	is("lost")
	s.fails("is empty", "sh", script, "claim")
	s.fails("has run before", "sh", script, "format", "id")
	s.fails("a format has begun", "sh", script, "format", "id", "--lost")
}

func TestKafkaIsPinned(t *testing.T) {
	need.Program(t, "sha256sum")
	version := regexp.MustCompile(`kafka_2.13</artifactId>\s*<version>(.*)<`).FindStringSubmatch(read(t, programs.InRoot("tests/kit/kafka/pom.xml")))[1]
	if !strings.Contains(read(t, programs.InRoot("tools/dist/kafka/SHA256SUMS")), "kafka_2.13-"+version+".jar") {
		t.Errorf("the tests run Kafka %s, which tools/dist/kafka/SHA256SUMS lacks", version)
	}

	const script = "tools/dist/kafka/jars.sh"
	dir := copyOf(t, script)
	write(t, dir+"/bin/mvn", "#!/bin/sh\n")
	write(t, dir+"/jars/a.jar", "a")
	s := shell{t, dir, []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH")}}
	s.run("sh", "-c", "cd jars && sha256sum a.jar >../tools/dist/kafka/SHA256SUMS")
	s.run("sh", script, "jars")
	write(t, dir+"/jars/b.jar", "b")
	s.fails("must not be released", "sh", script, "jars")
	s.run("mv", "jars/b.jar", "jars/a.jar")
	s.fails("must not be released", "sh", script, "jars")
}
