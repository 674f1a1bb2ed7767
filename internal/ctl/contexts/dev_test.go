package contexts

import "testing"

func TestADevClusterHasASecondContextForEndToEndMode(t *testing.T) {
	ordinary := Context{DevDir: t.TempDir()}
	pinned := Context{DevDir: ordinary.DevDir, Fingerprint: "first"}
	s := &Set{Contexts: map[string]Context{"dev": ordinary}}
	s.Contexts[s.devName(pinned)] = pinned
	pinned.Fingerprint = "second"
	if s.devName(ordinary) != "dev" || s.devName(pinned) != "dev-e2e" {
		t.Errorf("the names are %s and %s", s.devName(ordinary), s.devName(pinned))
	}
}
