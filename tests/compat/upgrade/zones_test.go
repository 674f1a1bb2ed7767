package upgrade

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A cluster of a release that knows no zones names them while only two nodes are upgraded, and without a restart.
func TestZonesBesideOldNodes(t *testing.T) {
	release.Require(t)
	long.Only(t)
	this := release.Tree.Bin(t)
	w := start(t, release.Named("0.3"))
	w.restart(0, this)
	w.restart(1, this)
	w.Use(this)

	w.nameZones(1, "{b: [n2]}")
	w.nameZones(0, "{a: [n1, n3, k1], c: [n4, k2]}")
	w.prints("status", "zone b (n2): its loss costs nothing", "no zone is set for n5, k3")

	w.nameZones(0, "{a: [n1, n3, k1], c: [n4, k2], d: [n5, k3], e: [n2]}")
	const zoneA = "zone a (n1, n3, k1): its loss stops writes, and can destroy acknowledged writes"
	w.prints("status", "HEALTHY", "too much depends on "+zoneA, "n2 says that it is in b, and the file of n1 has it in e")
	w.prints("member list", zoneA, "zone d (n5, k3): its loss costs nothing")
	w.prints("doctor --config "+w.Layout().NodeConfig("n1"), "WARNING domains: "+zoneA, "zone e (n2): its loss costs nothing")
	w.prints("nodes may-stop n5", "yes\n", "while n5 is stopped, zone c (n4, k2): its loss stops writes, and destroys nothing")
	w.end()

	if err := w.Node(4).Stop(); err != nil {
		t.Fatal(err)
	}
	if err := w.Keeper(2).Stop(); err != nil {
		t.Fatal(err)
	}
	w.prints("status", "zone c (n4, k2): its loss stops writes and unsealing", "zone d (n5, k3): its loss costs nothing")
	w.until("the metrics agree", func() error {
		return hasAll(w.metrics(),
			`dsv_domain_loss{cost="unsealing",domain="c",kind="zone"} 1`,
			`dsv_domain_loss{cost="writes",domain="d",kind="zone"} 0`,
			`dsv_domain_exposes{domain="a",kind="zone",what="secrets"} 0`,
			`dsv_domain_shards{domain="a",kind="zone"} 2`)
	})
}

func (w *world) nameZones(i int, zones string) {
	w.t.Helper()
	path := w.Layout().NodeConfig(w.NodeID(i))
	text, err := os.ReadFile(path)
	if err != nil {
		w.t.Fatal(err)
	}
	rest, _, _ := strings.Cut(string(text), "\nzones:")
	if err := os.WriteFile(path, []byte(rest+"\nzones: "+zones+"\n"), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

// prints waits until a dsvctl that asks n1 prints all phrases.
func (w *world) prints(command string, phrases ...string) {
	w.t.Helper()
	w.until(command, func() error {
		cmd := w.Ctl(w.t.Context(), strings.Fields(command)...)
		cmd.Env = append(cmd.Env, "DSV_ADDR="+w.Endpoint(0))
		out, _ := cmd.CombinedOutput() // The exit code tells the state of the cluster.
		return hasAll(string(out), phrases...)
	})
}

// metrics returns those of n1, or the text of an error.
func (w *world) metrics() string {
	token, err := w.Token()
	if err != nil {
		return err.Error()
	}
	request, _ := http.NewRequestWithContext(w.t.Context(), http.MethodGet, w.Endpoint(0)+"/metrics", nil)
	request.Header.Set("Authorization", "Bearer "+string(token.Reveal()))
	response, err := (&http.Transport{TLSClientConfig: w.Roots(), DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

func hasAll(text string, phrases ...string) error {
	for _, phrase := range phrases {
		if !strings.Contains(text, phrase) {
			return fmt.Errorf("%q is missing in:\n%s", phrase, text)
		}
	}
	return nil
}
