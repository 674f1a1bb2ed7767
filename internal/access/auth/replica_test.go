package auth

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/format"
)

func TestReplicaOf(t *testing.T) {
	const sub = "system:serviceaccount:shop:web"
	pod := func(name string) map[string]any {
		return map[string]any{"sub": sub, "kubernetes.io": map[string]any{"namespace": "shop", "pod": map[string]any{"name": name}}}
	}
	for _, tt := range []struct {
		claims     map[string]any
		name, want string
	}{
		{pod("web-0"), sub, "web-0"},
		{pod("web-0"), "web", "web-0.shop"},
		{map[string]any{"nomad_allocation_id": "a1"}, "job", "a1"},
		{map[string]any{"run_id": "7", "check_run_id": "8"}, "repo", "8"},
		{map[string]any{"sub": sub}, sub, ""},
	} {
		if got := ReplicaOf(tt.claims, tt.name); got != tt.want {
			t.Errorf("%v as %s: got %q, want %q", tt.claims, tt.name, got, tt.want)
		}
	}

	seen := map[string]bool{}
	for _, name := range []string{strings.Repeat("a", 250) + "1", strings.Repeat("a", 250) + "2", "a/b", "a\nb", "..", "ü"} {
		replica := ReplicaOf(pod(name), sub)
		if !IsVariableValue(replica) || seen[replica] {
			t.Errorf("%q becomes %q", name, replica)
		}
		seen[replica] = true
	}
}

func TestAReplicaChangesNoCaller(t *testing.T) {
	const id = "0123456789abcdef"
	plain := Pass{BindingID: id, RoleID: id, Name: "name", ExpiresMicros: 1}
	pass := plain
	if pass.SetReplica("web-0", format.Replicas.Since()-1); pass.Replica != "" {
		t.Fatal("nodes of the level before cannot read a replica")
	}
	pass.SetReplica("web-0", format.Replicas.Since())
	parsed, err := ParsePass(pass.Bytes())
	if err != nil || parsed.Replica != "web-0" || len(parsed.Admissions()) != 1 || parsed.CallerID() != plain.CallerID() {
		t.Fatalf("got %+v, %v", parsed, err)
	}

	full := plain
	for digit := range MaxBindings - 1 {
		full.Others = append(full.Others, Admission{BindingID: string(rune('1'+digit)) + id[1:], Revision: 1})
	}
	full.SetReplica("web-0", format.Replicas.Since())
	if _, err := ParsePass(full.Bytes()); err != nil {
		t.Errorf("a pass with the most bindings: %v", err)
	}
}
