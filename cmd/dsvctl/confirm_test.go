package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/exit"
)

// atNodes runs a command with an admin token at some nodes. Each is a function that returns the status and the body of
// its answer.
func atNodes(t *testing.T, line string, nodes ...func(*http.Request) (int, string)) (string, int) {
	env := map[string]string{"DSV_TOKEN": "dsv.observer", "DSV_ADMIN_TOKEN": string(auth.NewToken().AdminText().Reveal())}
	var addresses []string
	for _, node := range nodes {
		getenv := nodeThatDoes(t, func(w http.ResponseWriter, r *http.Request) {
			status, body := node(r)
			code := dsv.Code("any")
			if status == http.StatusInsufficientStorage {
				code = dsv.CodeDiskFull
			}
			w.Header().Set("DSV-Code", string(code))
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		})
		addresses = append(addresses, getenv("DSV_ADDR"))
		env["DSV_CA_PEM"] = getenv("DSV_CA_PEM")
	}
	env["DSV_ADDR"] = strings.Join(addresses, ",")
	return runInProcess(t, func(name string) string { return env[name] }, line+" --timeout 300ms")
}

// A command that finds its change made already still asks for the confirmations that an earlier run may have lacked.
func TestASecondRunChecksWhatTheFirstCouldNot(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(file, []byte("roles: {}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	withMembers := func(members string) func(*http.Request) (int, string) {
		return func(*http.Request) (int, string) { return http.StatusOK, `{"k":2,"members":[` + members + `]}` }
	}
	active := withMembers(`{"settings_revision":7},{"settings_revision":7},{"settings_revision":6}`)
	lagging := withMembers(`{"settings_revision":7},{"settings_revision":6},{"shards":-1}`)
	unavailable := func(*http.Request) (int, string) { return http.StatusServiceUnavailable, "{}" }
	for line, whenActive := range map[string]int{"access apply " + file: exit.OK, "role delete app": exit.NotFound, "token revoke app": exit.Usage} {
		t.Run(line[:11], func(t *testing.T) {
			t.Parallel()
			if printed, code := atNodes(t, line, active, active); code != whenActive {
				t.Errorf("when it is active, exit code %d: %s", code, printed)
			}
			if printed, code := atNodes(t, line, lagging); code != exit.Degraded || !strings.Contains(printed, "not in force yet") {
				t.Errorf("while k nodes lag, exit code %d: %s", code, printed)
			}
			if printed, code := atNodes(t, line, active, unavailable); code != exit.Degraded && code != exit.Unavailable {
				t.Errorf("without a second node, exit code %d: %s", code, printed)
			}
		})
	}
}

func TestALaterRefusalHidesNoUnknownOutcome(t *testing.T) {
	var posts atomic.Int32
	full := func(r *http.Request) (int, string) {
		switch {
		case r.Method == http.MethodGet:
			return http.StatusOK, "{}"
		case posts.Add(1) == 1:
			return http.StatusGatewayTimeout, `{"detail":"it is in the log"}`
		}
		return http.StatusServiceUnavailable, `{"detail":"the disk is full"}`
	}
	if printed, code := atNodes(t, "token revoke 0123456789abcdef", full, full); code != exit.Server || !strings.Contains(printed, "it is in the log") {
		t.Errorf("exit code %d: %s", code, printed)
	}
}

func TestARevocationSaysThatItStopsReads(t *testing.T) {
	node := func(*http.Request) (int, string) {
		return http.StatusOK, `{"missing":["n1","n2"],"k":2,"full":["n1","n2"],"stops_reads":true}`
	}
	if printed, code := atNodes(t, "token revoke 0123456789abcdef", node); code != exit.Degraded || strings.Count(printed, "reads will fail") != 1 {
		t.Errorf("exit code %d: %s", code, printed)
	}
}

func TestAClockJumpIsNoConflict(t *testing.T) {
	getenv := nodeThatDoes(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("DSV-Code", string(dsv.CodeLogClockAhead))
		w.WriteHeader(http.StatusUnprocessableEntity)
		fmt.Fprintf(w, `{"code":%q}`, dsv.CodeLogClockAhead)
	})
	if printed, code := runInProcess(t, getenv, "secret generate app:K"); code != exit.Unavailable {
		t.Errorf("exit code %d: %s", code, printed)
	}
}

func TestFullDisksKeepNoRemovalFromTheLog(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	const roles = "roles:\n  added: {rules: [{prefix: a, verbs: read}]}\n  narrowed: {rules: [{prefix: a, verbs: read}]}\n"
	if err := os.WriteFile(file, []byte(roles), 0o600); err != nil {
		t.Fatal(err)
	}
	names := []string{"narrowed", "old", "older"}
	idOf := func(name string) string { return auth.IDPrefix(name) + "00000000" }
	listed := lists.Map(names, func(name string) string {
		return fmt.Sprintf(`{"id":%q,"name":%q,"revision":1,"rules":[{"prefix":"a","verbs":["read","list"]}]}`, idOf(name), name)
	})
	policy := `{"roles":[` + strings.Join(listed, ",") + "]}"
	var accepted sync.Map
	node := func(r *http.Request) (int, string) {
		var s dsv.Setting
		if r.Method == http.MethodGet || json.NewDecoder(r.Body).Decode(&s) != nil {
			return http.StatusOK, policy
		}
		if s.Revision == 1 {
			return http.StatusInsufficientStorage, `{"code":"disk_full"}`
		}
		accepted.Store(s.ID, true)
		return http.StatusOK, `{"missing":["n1","n2"],"k":2,"full":["n1","n2"],"stops_reads":true}`
	}
	printed, code := atNodes(t, "access apply "+file, node)
	for _, name := range names {
		if _, isSent := accepted.Load(idOf(name)); !isSent {
			t.Errorf("the change of the role %s was not sent", name)
		}
	}
	if code == exit.OK || !strings.Contains(printed, "may still grant") {
		t.Errorf("exit code %d: %s", code, printed)
	}
}
