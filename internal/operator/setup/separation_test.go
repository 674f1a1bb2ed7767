package setup

import (
	"io"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestInitRefusesAMachineThatOpensTheVaultOrEndsAllBackups(t *testing.T) {
	const five, apart = "n1=a,n2=b,n3=c,n4=d,n5=e", "k1=a,k2=b,k3=c"
	for _, c := range []struct{ nodes, keepers, places, want string }{
		{nodes: five, keepers: "k1=a:1,k2=A:2,k3=c", want: "a runs k1, k2"},
		{nodes: "n1=a:10,n2=a:20,n3=a:30,n4=d,n5=e", keepers: apart, want: "a runs n1, n2, n3"},
		{nodes: "n1=a:10,n2=a:20,n3=c,n4=d,n5=e", keepers: apart, places: "n1=/a,n2=/b,n3=/c,n4=/d", want: "Add --backups n5=PLACE"},
		{nodes: five + ",n6=f", keepers: apart, places: "n1=/a,n2=/b,n3=/c,n4=/d", want: "needs the backups of 4"},
		{nodes: five, keepers: apart, places: "n1=/a,n2=/b,n3=/c,n4=/d"},
		{nodes: "n1=a,n2=b,n3=c", keepers: apart, places: "n1=/a,n2=/b,n3=/c"},
		{nodes: "n1=localhost:10,n2=[::1]:20,n3=127.0.0.1:30", keepers: "k1=localhost:1,k2=localhost:2,k3=localhost:3", places: "n1=/a,n2=/a"},
	} {
		var top Topology
		top.Cluster.Name, top.Log.Brokers = "prod", []string{"kafka:9094"}
		top.Nodes = crypt.Must(ParseNodes(c.nodes))
		top.Keepers.Keepers = crypt.Must(ParseKeepers(c.keepers))
		if err := SetBackups(top.Nodes, strings.FieldsFunc(c.places, func(r rune) bool { return r == ',' })); err != nil {
			t.Fatal(err)
		}
		if err := Preview(top, io.Discard); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestOneCommandGivesAnExistingClusterASparePlace(t *testing.T) {
	dir, _, err := initWithBackups(t, "n1=/mnt/a,n2=/mnt/b,n3=/mnt/c,n4=/mnt/d")
	if err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	d := crypt.Must(Open(dir, &said))
	defer d.Close()
	d.Topology.Nodes[3].Backups = ""
	if d.PrintSeparation(); !strings.Contains(said.String(), "dsvctl install --dir "+ShellWord(dir)+" --backups n4=PLACE,n5=PLACE") {
		t.Errorf("it says:\n%s", &said)
	}
	if err := d.ChangeBackups([]string{"n4=/mnt/a/n4"}); err == nil {
		t.Error("a second folder of one share passes for a spare place")
	}
	if err := d.ChangeBackups([]string{"n3=/mnt/new", "n5=s3://e"}); err != nil {
		t.Fatal(err)
	}
	if stored := crypt.Must(View(dir)).Topology; stored.Nodes[2].Backups != "/mnt/new" || len(stored.placeFaults("")) > 0 {
		t.Errorf("the directory has %+v", stored.Nodes)
	}
}
