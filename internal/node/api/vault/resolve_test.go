package vault

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// A mount is found for exactly the paths that lie in it, and in version 1 those name only secrets in it.
func TestAMountChangesNoPathOutside(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	random := func(segments int, from ...string) (path string) {
		for range segments {
			path = join(path, from[rnd.IntN(len(from))])
		}
		return path
	}
	within := func(path, mount string) bool { return strings.HasPrefix(path+"/", mount+"/") }
	for range 20_000 {
		mount := join(random(1, "a", "data"), random(rnd.IntN(3), "a", "ab", "sys"))
		namespace := random(rnd.IntN(2), "a", "data")
		path := join(random(1, "a", "ab", "data"), random(rnd.IntN(5), "a", "ab", "data", "config", "sys", "..", "a b"))
		found := within(mountScope(namespace, path).String(), mount)
		if found != within(join(namespace, path), mount) {
			t.Fatalf("%q in the namespace %q finds the mount %q: %v", path, namespace, mount, found)
		}
		secret, err := kv1Target(namespace, path).secret()
		if found && err == nil && join(namespace, path) != mount && !within(secret.NS.String(), mount) {
			t.Fatalf("%q in the mount %q names %s", path, mount, secret)
		}
	}
}
