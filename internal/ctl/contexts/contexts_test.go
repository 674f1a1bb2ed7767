package contexts

import (
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFile(t *testing.T, addr string) File {
	env := map[string]string{"XDG_CONFIG_HOME": t.TempDir(), "DSV_ADDR": addr}
	f := For(func(name string) string { return env[name] })
	must(t, os.MkdirAll(filepath.Dir(f.path), 0o700))
	return f
}

func TestDevIsCurrentOnlyIfNothingElseIsConfigured(t *testing.T) {
	for _, c := range []struct {
		config, contexts, addr, name string
		isCurrent                    bool
	}{
		{name: "dev", isCurrent: true},
		{config: "output: json", name: "dev", isCurrent: true},
		{addr: "https://DEV:1/", name: "dev", isCurrent: true},
		{config: "addr: prod:1", name: "dev"},
		{config: "[", name: "dev"},
		{addr: "prod:1", name: "dev"},
		{contexts: "contexts: {prod: {addr: 'prod:1'}}", name: "dev"},
		{contexts: "current: dev\ncontexts: {dev: {addr: 'team:1'}}", name: "dev-2"},
	} {
		f := newFile(t, c.addr)
		must(t, os.WriteFile(f.ConfigPath(), []byte(c.config), 0o600))
		must(t, os.WriteFile(f.path, []byte(c.contexts), 0o600))
		name, isCurrent, err := f.AddDev(t.Context(), Context{Addr: Addrs{"dev:1"}, DevDir: t.TempDir()})
		if err != nil || name != c.name || isCurrent != c.isCurrent {
			t.Errorf("%+v: got %s, %t, %v", c, name, isCurrent, err)
		}
	}
}

func TestDevKeepsItsNameAndSettings(t *testing.T) {
	f := newFile(t, "")
	add := func(dir, addr, namespace, want string) {
		t.Helper()
		name, _, err := f.AddDev(t.Context(), Context{Addr: Addrs{addr}, Namespace: namespace, DevDir: dir})
		if err != nil || name != want {
			t.Fatalf("got %s, %v; want %s", name, err, want)
		}
	}
	first, second := t.TempDir(), t.TempDir()
	add(first, "a:1", "dev", "dev")
	add(second, "b:1", "mine", "dev-2")
	must(t, os.Remove(first))
	add(second, "b:2", "dev", "dev-2")
	add(t.TempDir(), "c:1", "dev", "dev")
	s, err := f.Load()
	must(t, err)
	if c := s.Contexts["dev-2"]; c.Addr[0] != "b:2" || c.Namespace != "mine" {
		t.Errorf("got %+v", c)
	}
}

func TestConcurrentUpdatesLoseNothing(t *testing.T) {
	const writers = 8
	f := newFile(t, "")
	var running sync.WaitGroup
	for i := range writers {
		running.Go(func() {
			err := f.Update(t.Context(), func(s *Set) error {
				f.Put(s, strconv.Itoa(i), Context{Addr: Addrs{"a:1"}})
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	if s, err := f.Load(); err != nil || len(s.Contexts) != writers {
		t.Errorf("got %v, %v", s.Names(), err)
	}
}

func TestRelativePathsBeginAtTheFile(t *testing.T) {
	f := newFile(t, "")
	must(t, os.WriteFile(f.path, []byte("contexts: {a: {addr: 'a:1', ca: ca.crt}}"), 0o600))
	c, err := f.Choose(Request{Flag: "a"})
	if err != nil || c.CA != filepath.Join(filepath.Dir(f.path), "ca.crt") {
		t.Errorf("got %+v, %v", c, err)
	}
}
