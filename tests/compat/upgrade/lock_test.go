package upgrade

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
)

// lockedPath is a secret in a namespace that the old release locks.
func (w *world) lockedPath() dsv.Path { return w.path(len(w.told) + 1) }

// writeLocked locks a namespace with a secret, and sets up an end-to-end issuer.
func (w *world) writeLocked() {
	p := w.lockedPath()
	if _, err := w.all.Put(w.t.Context(), p, dsv.SecretOf([]byte("kept")), nil); err != nil {
		w.t.Fatal(err)
	}
	if _, err := w.all.SetLimits(w.t.Context(), p.NS, dsv.LimitsChange{NoDestroy: new(true)}, nil); err != nil {
		w.t.Fatal(err)
	}
	w.addIssuer("jobs-e2e", "--end-to-end")
}

// logInEndToEnd returns a pass of the issuer of writeLocked.
func (w *world) logInEndToEnd(fingerprint string) dsv.Secret {
	w.t.Helper()
	c, err := e2e.New(client.Config{Endpoints: w.Endpoints(), Fingerprint: fingerprint})
	if err != nil {
		w.t.Fatal(err)
	}
	defer c.Close()
	var login dsv.Login
	w.until("an end-to-end login", func() (err error) { // Some members may not have the binding yet.
		login, err = c.Login(w.t.Context(), loginRequest("dsv-e2e"))
		return err
	})
	return login.Token
}

// checkLocked has every node refuse to purge the locked secret, and reads it with each pass.
func (w *world) checkLocked(fingerprint string, passes ...dsv.Secret) {
	w.t.Helper()
	for i := range w.Nodes() {
		if _, err := w.client(i).Purge(w.t.Context(), w.lockedPath(), nil); dsv.CodeOf(err) != dsv.CodeLocked {
			w.t.Errorf("%s is asked to purge a locked secret, and says: %v", w.NodeID(i), err)
		}
	}
	for i, pass := range passes {
		c, err := e2e.New(client.Config{Endpoints: w.Endpoints(), Token: pass, Fingerprint: fingerprint})
		if err != nil {
			w.t.Fatal(err)
		}
		if found, err := c.Get(w.t.Context(), w.lockedPath(), nil); err != nil || string(found.Value.Reveal()) != "kept" {
			w.t.Errorf("pass %d reads %q: %v", i, found.Value.Reveal(), err)
		}
		c.Close()
	}
}
