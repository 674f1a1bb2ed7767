package integration

import (
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store/sqlite"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The owner of a node's database deletes rows under the running node: first index rows, and then the tokens.
func TestRowsDeletedInTheDatabase(t *testing.T) {
	long.Only(t)
	embeddedOnly(t)
	w := ownWorld(t, t.TempDir(), 5)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctl := func(wantCode int, want string, args ...string) {
		t.Helper()
		cmd := w.Ctl(t.Context(), args...)
		out, _ := cmd.CombinedOutput()
		t.Logf("dsvctl %s\n%s", strings.Join(args, " "), out)
		if code := cmd.ProcessState.ExitCode(); code != wantCode || !strings.Contains(string(out), want) {
			t.Errorf("exit code %d, want %d and %q", code, wantCode, want)
		}
	}

	n2, file := w.Node(1), w.Layout().NodeConfig("n2")
	w.healthy(t)
	check(n2.Stop())
	config, err := os.ReadFile(file)
	check(err)
	check(os.WriteFile(file, append(config, "store: {driver: sqlite}\ncache: {reload_min: 1h}\n"...), 0o600))
	check(n2.Start())
	w.healthy(t)
	ctl(0, "ok", "store", "verify")

	databases, _ := filepath.Glob(filepath.Join(w.DataDir(1), "*", sqlite.FileName))
	if len(databases) != 1 {
		t.Fatalf("the databases are %q", databases)
	}
	deleteRows := func(part string) {
		db, err := sql.Open("sqlite", databases[0]+"?_pragma=busy_timeout(10000)")
		check(err)
		defer db.Close()
		_, err = db.Exec("DELETE FROM kv WHERE instr(k, ?)", []byte(part))
		check(err)
	}

	deleteRows("/i:token:verb:admin:")
	ctl(6, "index: token ", "store", "verify")
	ctl(0, "admin", "token", "list", "--where", "verb=admin", "--addr", w.Endpoint(1))
	for i := range 2 {
		until(t, "status warns", func() error {
			s, err := w.at[i].Status(t.Context())
			if t.Log(s.Warnings); !strings.Contains(fmt.Sprint(s.Warnings), "disk-damaged.md") {
				return fmt.Errorf("%q, %v", s.Warnings, err)
			}
			return nil
		})
	}
	token, err := w.Token()
	check(err)
	request, err := http.NewRequest(http.MethodGet, w.Endpoint(1)+"/metrics", nil)
	check(err)
	request.Header.Set("Authorization", "Bearer "+string(token.Reveal()))
	response, err := (&http.Transport{TLSClientConfig: w.Roots(), DisableKeepAlives: true}).RoundTrip(request)
	check(err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	check(err)
	for _, line := range []string{`dsv_cache_drift_total{kind="index"} 1`, "dsv_cache_reload_pause_seconds 3600"} {
		if !strings.Contains(string(metrics), line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}

	deleteRows("/dtoken:")
	ctl(6, "are damaged", "store", "verify", "n2")
	<-n2.Exited()
	t.Log(n2.OutputSinceStart())
	check(n2.Start())
	w.healthy(t)
	ctl(0, "ok", "store", "verify")
}
