package clients

import "testing"

// clientPrograms use one client each. With the variable MODE=all, a program does all that its client offers for KV v2 in
// the empty mount $MOUNT. With MODE=read, it reads what that has left.
var clientPrograms = map[string][]string{
	"bao":  {"sh", "testdata/kv.sh"},
	"go":   {"goapi"},
	"hvac": {"python3", "testdata/kv.py"},
	"java": java("driver", "Driver"),
	"node": {"node", "testdata/kv.js"},
}

func runPrograms(t *testing.T, s server, mode, mountSuffix string) {
	for name, args := range clientPrograms {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := s.command(t, args[0], args[1:]...)
			cmd.Env = append(cmd.Env, "MODE="+mode, "MOUNT="+name+mountSuffix)
			output(t, cmd)
		})
	}
}

func TestClients(t *testing.T) {
	if tools == "" {
		t.Skip("make test-clients runs this")
	}
	s := startDSV(t)
	bao := startOpenBao(t)

	t.Run("compared", func(t *testing.T) { compareKV(t, s, bao) })
	t.Run("on OpenBao", func(t *testing.T) { // This shows that the programs expect nothing that only DSV does.
		for name := range clientPrograms {
			bao.mount(t, name)
		}
		runPrograms(t, bao, "all", "")
	})
	t.Run("all up", func(t *testing.T) { runPrograms(t, s.server, "all", "") })
	t.Run("mounts", func(t *testing.T) { importMounts(t, s, bao) })
	t.Run("guide", func(t *testing.T) { runGuide(t, s) })
	t.Run("logins", func(t *testing.T) { runLogins(t, s, bao) })

	check(t, s.cluster.Node(4).Kill())
	t.Run("one down", func(t *testing.T) { runPrograms(t, s.server, "all", "-degraded") })

	check(t, s.cluster.Node(3).Kill())
	t.Run("two down", func(t *testing.T) {
		if a := s.call(t, "PUT", "secret/data/refused", `{"data":{}}`); a["status"] != "503" || a.text("errors.0") == "" {
			t.Errorf("a write: %v", a)
		}
		runPrograms(t, s.server, "read", "-degraded")
	})

	check(t, s.cluster.Broker().Kill())
	t.Run("the log down too", func(t *testing.T) { runPrograms(t, s.server, "read", "-degraded") })
}
