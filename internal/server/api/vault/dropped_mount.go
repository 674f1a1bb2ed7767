package vault

import (
	"fmt"
	"path"
	"strings"

	"github.com/dsvault/dsv"
)

// Vault's command line client first looks up the mount of its path. It sends the same lookup for the path a/prod as for
// -mount=a/prod db. Unless a/prod is a recorded mount, the response must be a/. The client then drops "prod" and writes
// a/db, just as it would for -mount=a/test. A node can detect this only per connection: the first request is the
// lookup, and a later one has a path outside the one that was looked up.

// maxDroppedMounts is for how many secrets a node remembers the mount through which they were changed.
const maxDroppedMounts = 4096

// mountLookup is the first request of a connection, if that request looked up the mount of a path with a slash.
type mountLookup struct {
	caller string
	path   dsv.Namespace // with the client's namespace in front
}

// rememberMountLookup stores this lookup of a mount for the later requests on its connection.
func (c *call) rememberMountLookup() {
	name := strings.TrimSuffix(c.wildcard(), "/")
	asked, err := c.mountPath(name)
	mayBeMount := err == nil && strings.Contains(name, "/") && parseTarget("", name).endpoint == ""
	if mayBeMount && c.IsFirstOnConnection() {
		c.SetConnectionValue(mountLookup{c.Session.Caller.ID, asked})
	}
}

// droppedMount returns the unrecorded mount that the client has looked up and then left out of its path, or zero. A
// connection that does anything else belongs to a program or a proxy, and is not checked again.
func (c *call) droppedMount() dsv.Namespace {
	lookup, ok := c.ConnectionValue().(mountLookup)
	if !ok {
		return dsv.Namespace{}
	}
	t := requestTarget(c.R)
	folder := lookup.path.String() + "/"
	inSameMount := t.endpoint != "" && t.endpoint != "config" && strings.HasPrefix(folder, dsv.EscapeSegment(t.mount)+"/")
	wasAskedFor := strings.HasPrefix(dsv.EscapeSegment(join(t.mount, t.path))+"/", folder)
	if inSameMount && !wasAskedFor && c.Session != nil && c.Session.Caller.ID == lookup.caller {
		if mount, err := c.appliedMount(); err == nil && mount.Path == "" {
			return lookup.path
		}
	}
	c.SetConnectionValue(nil)
	return dsv.Namespace{}
}

// guardDroppedMount calls handle, and warns a client that has dropped a part of its mount. It refuses to change a
// secret whose last change on this node came through a different dropped mount. A client that uses only one such mount
// keeps working.
func (c *call) guardDroppedMount(handle func(*call) error) error {
	mount := c.droppedMount()
	changesSecret := c.Route.Write && !c.Path.Key.IsZero()
	lastChangeMount := c.protocol.lastChangeMount
	if mount.IsZero() {
		if changesSecret {
			lastChangeMount.Remove(c.Path)
		}
		return handle(c)
	}
	effectiveMount := requestTarget(c.R).mount
	other, known := lastChangeMount.Peek(c.Path)
	collides := changesSecret && known && other != mount
	if collides && !c.isSecret(other) && !c.isSecret(mount) {
		return invalid("%s and %s are no recorded mounts, so both mean %s/, and this would change the other's secret %s. "+
			"Enable both with dsvctl mount create, and move their secrets into them", mount, other, effectiveMount, c.Path)
	}
	c.warn(fmt.Sprintf("%s is no recorded mount, so -mount=%[1]s means %s/, and shares its secrets with all other such mounts. "+
		"Enable it with dsvctl mount create, and move its secrets into it.", mount, effectiveMount))
	err := handle(c)
	if err == nil && changesSecret {
		lastChangeMount.Add(c.Path, mount)
	}
	return err
}

// isSecret reports whether the path of a mount lookup is known to name a secret. If so, the path was no mount, and the
// lookup came from a program whose parallel requests share connections, as Terraform's do.
func (c *call) isSecret(asked dsv.Namespace) bool {
	namespace, key := path.Split(asked.String())
	secret, err := dsv.ParsePath(strings.TrimSuffix(namespace, "/"), key)
	if err == nil {
		_, _, err = c.Gateway.Secrets.Entries(c.Context(), c.Session, secret)
	}
	return err == nil
}
