package setup

import (
	"io"
	"testing"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestBrokersAreAskedWithACertificateThatTheyTrust(t *testing.T) {
	o := Options{Dir: t.TempDir(), Offline: true}
	o.Topology.Cluster.Name = "prod"
	o.Topology.Log.TLS, o.Topology.Log.Brokers = true, []string{"m1:9094", "m2:9094", "m3:9094"}
	o.Topology.Nodes = crypt.Must(ParseNodes("n1=m1,n2=m2,n3=m3"))
	o.Topology.Keepers.Keepers = crypt.Must(ParseKeepers("k1=m1,k2=m2,k3=m3"))
	if err := Run(t.Context(), o, io.Discard); err != nil {
		t.Fatal(err)
	}
	d := crypt.Must(View(o.Dir))
	files := d.Layout()
	expectAfter := func(err error, want string) {
		t.Helper()
		if got := d.OwnKafka(io.Discard).trustedFolder(); err != nil || got != want {
			t.Fatalf("got %s, want %s: %v", got, want, err)
		}
	}
	expectAfter(d.AddCA(), files.Operator())
	expectAfter(d.Reissue(func(folder string) bool { return folder == files.Operator() }), files.Broker())
	expectAfter(d.Renew(0), files.Operator())
}
