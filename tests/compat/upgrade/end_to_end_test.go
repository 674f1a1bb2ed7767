package upgrade

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/access/auth"
)

// useEndToEnd protects a prefix with the dsvctl in the folder bin, and uses it with this tree's client.
func (w *world) useEndToEnd(bin, prefix, fingerprint string) {
	w.t.Helper()
	ctx := w.t.Context()
	if out, err := w.operate(bin, "protect", "--yes", prefix); err != nil {
		w.t.Fatalf("%v\n%s", err, out)
	}
	rights := auth.TokenRequest{Name: prefix, Prefixes: []string{prefix}, Verbs: auth.AllVerbs.Names(), EndToEnd: true}
	token, err := w.Issue(ctx, w.all, rights)
	if err != nil {
		w.t.Fatal(err)
	}
	c, err := e2e.New(client.Config{Endpoints: w.Endpoints(), Token: token.EndToEndText(), Fingerprint: fingerprint})
	if err != nil {
		w.t.Fatal(err)
	}
	defer c.Close()
	path, err := dsv.ParsePath(prefix, "KEY")
	if err != nil {
		w.t.Fatal(err)
	}
	value := dsv.SecretOf([]byte("value"))
	w.until("an end-to-end write in "+prefix, func() error {
		_, err := c.Put(ctx, path, value, nil)
		return err
	})
	if found, err := c.Get(ctx, path, nil); err != nil || !found.Value.Equal(value) {
		w.t.Errorf("an end-to-end read in %s gives %q: %v", prefix, found.Value.Reveal(), err)
	}
}
