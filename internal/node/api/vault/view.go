package vault

import (
	"bytes"
	"net/http"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// The view FOLDER/@all is an entry that is not stored. Its fields are the live secrets of the folder's namespace, each
// as the text that dsvctl run would pass on. Clients ignore warnings, so it fails if it cannot give one of them.

const viewName = "@all"

var errViewIsReadOnly = unsupported(viewName + " shows all secrets of its folder, and cannot be changed: change each secret under its own name")

func namesView(path dsv.Path) bool { return dsv.Unescape(path.Key.String()) == viewName }

// orView returns a handler that calls view if the request is for the view, and else stored. A stored secret that has the
// view's name hides the view until it is purged. Its fields have passed none of the view's checks, so it is not read.
func orView(stored, view func(*call) error) func(*call) error {
	return func(c *call) error {
		if !namesView(c.Path) {
			return stored(c)
		}
		secret, err := c.Gateway.Secrets.Presence(c.Context(), c.Session, routeVerbs(c.Call), c.Path)
		switch {
		case err != nil:
			return err
		case !secret.Exists:
			return view(c)
		case !c.Route.Write && c.Gateway.Secrets.RefusesUnsafeReads(c.Path.NS):
			return invalid("%s is a stored secret, which hides the view of all secrets in its folder: "+
				"rename it with dsvctl secret move, or purge it", c.Path)
		}
		c.warn(c.Path.String() + " is a stored secret, which hides the view of all secrets in its folder.")
		return stored(c)
	}
}

func refuseToChangeView(*call) error { return errViewIsReadOnly }

// metadataVerbs returns what a read of metadata needs. That of the view shows no history, so it needs no such right.
func metadataVerbs(c *api.Call) auth.Verb {
	if namesView(c.Path) && !c.Session.Can(gateway.OnSecret(auth.History, c.Path)) {
		return auth.Read
	}
	return auth.History
}

// environment reads the secrets of the view. The caller wipes the values.
func (c *call) environment(withValues bool) (gateway.Environment, error) {
	env, err := c.Gateway.Secrets.Environment(c.Context(), c.Session, c.Path.NS, withValues)
	if dsv.CodeOf(err) == dsv.CodeDenied && !c.Session.Can(gateway.OnEnvironment(c.Path.NS)) {
		return env, dsv.E(dsv.KindDenied, dsv.CodeDenied, dsv.AsError(err).Detail+". "+viewName+
			" returns all secrets or none, so it needs read and list on every key. With fewer rights, read each secret by its name")
	}
	if err != nil {
		return env, err
	}
	for _, secret := range env.Secrets {
		if err := c.checkOwner(secret.Namespace+":"+secret.Key, secret.Labels); err != nil {
			request.Wipe(env.Secrets)
			return gateway.Environment{}, err
		}
	}
	for _, objection := range env.Objections {
		c.warn("After dsvctl log upgrade, this read fails, because " + objection)
	}
	return env, nil
}

// serveView calls send with the secrets of the view, if it has any, and if they have the version that the query names.
func (c *call) serveView(withValues bool, send func(gateway.Environment) error) error {
	query := c.query()
	version := query.integer("version")
	if query.err != nil {
		return query.err
	}
	env, err := c.environment(withValues)
	if err != nil {
		return err
	}
	defer request.Wipe(env.Secrets)
	switch {
	case len(env.Secrets) == 0:
		// With an envelope, Vault's Go client would take this 404 for an entry, and a template would render nothing.
		c.SetCode(dsv.CodeNotFound)
		text := "there is no live secret in " + c.Path.NS.String() + ": check the path"
		return sendJSON(c.Call, http.StatusNotFound, object{"errors": []string{text}})
	case version > 0 && uint64(version) != env.Version:
		return invalid("%s has only its current version, which is %d: ask without a version", viewName, env.Version)
	}
	return send(env)
}

// readView is GET {mount}/data/*/@all.
func (c *call) readView() error {
	return c.serveView(true, func(env gateway.Environment) error {
		entry, err := c.viewEntry(env)
		if err != nil {
			return err
		}
		defer clear(entry)
		return c.sendContent("data", entry, viewInfo(env))
	})
}

// readViewKV1 is GET {mount}/*/@all. A secret named ttl does not set its lease.
func (c *call) readViewKV1() error {
	return c.serveView(true, func(env gateway.Environment) error {
		mount, err := c.appliedMount()
		if err != nil {
			return err
		}
		c.lease = defaultLease(mount)
		entry, err := c.viewEntry(env)
		if err != nil {
			return err
		}
		defer clear(entry)
		return c.sendEnvelope(http.StatusOK, entry, null)
	})
}

// readViewSubkeys is GET {mount}/subkeys/*/@all.
func (c *call) readViewSubkeys() error {
	return c.serveView(false, func(env gateway.Environment) error {
		keys := object{}
		for _, secret := range env.Secrets {
			keys[dsv.Unescape(secret.Key)] = nil
		}
		return c.sendContent("subkeys", encode(keys), viewInfo(env))
	})
}

// readViewMetadata is GET {mount}/metadata/*/@all.
func (c *call) readViewMetadata() error {
	return c.serveView(false, func(env gateway.Environment) error {
		m := dsv.Metadata{LastVersion: env.Version, OldestVersion: env.Version, Created: env.Changed, Updated: env.Changed}
		return c.reply(describeMetadata(m, map[uint64]versionState{env.Version: viewInfo(env).versionState}))
	})
}

func viewInfo(env gateway.Environment) versionInfo {
	return versionInfo{versionState: versionState{Created: timestamp(env.Changed)}, Version: env.Version}
}

// viewEntry returns the view as a JSON object, in a new buffer that the caller wipes.
func (c *call) viewEntry(env gateway.Environment) ([]byte, error) {
	entry := emptyObject
	defer func() {
		for _, m := range entry.members {
			clear(m.value.raw)
		}
	}()
	for _, secret := range env.Secrets {
		path, err := dsv.ParsePath(secret.Namespace, secret.Key)
		if err != nil {
			return nil, err
		}
		name, value := dsv.Unescape(secret.Key), secret.Value.Reveal()
		if !isText([]byte(name)) || !isText(value) {
			return nil, invalid("%s has binary data in its value or its name, so %s cannot give it: "+
				"store it in base64, or move it to another namespace", path, viewName)
		}
		field := jsonNode{kind: '"', raw: quote(value)}
		entry.members = append(entry.members, jsonMember{name, field})
		const copies = 4 // the field, the entry, the response's data, and the response
		if err := c.ChargeMemory(memberBytes + copies*(len(name)+len(field.raw))); err != nil {
			return nil, err
		}
	}
	return entry.marshal(), nil
}

// isText reports whether both a JSON string and an environment variable can hold b.
func isText(b []byte) bool { return utf8.Valid(b) && bytes.IndexByte(b, 0) < 0 }

// viewCapabilities returns what the caller can do at a target, and false if the target is not the view.
func (c *call) viewCapabilities(t target, pattern string) (_ []string, isView bool, _ error) {
	path, err := t.secret()
	route := c.protocol.route(get, pattern)
	if err != nil || !namesView(path) || !c.Session.Can(gateway.OnSecret(auth.Read, path)) {
		return nil, false, nil
	}
	secret, err := c.Gateway.Secrets.Presence(c.Context(), c.Session, auth.Read, path)
	switch {
	case err != nil || secret.Exists:
		return nil, false, err
	case route != nil && route.Guard == api.Secret && c.Session.Can(gateway.OnEnvironment(path.NS)):
		return []string{"read"}, true, nil
	}
	return []string{"deny"}, true, nil
}
