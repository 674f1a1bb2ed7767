package vault

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// Vault's command line client first looks up the mount of its path. It sends the same lookup for the path a/prod as for
// -mount=a/prod db. Unless a/prod is a recorded mount, the response must be a/. The client then drops "prod" and writes
// a/db, just as it would for -mount=a/test. A node can detect this only per connection: the first request is the
// lookup, and a later one has a path outside the one that was looked up.

// droppedMountLabel, on a secret, names the dropped mount that the secret belongs to. Nothing else that is stored tells
// two such mounts apart. Vault's clients do not see this label, because Terraform would take it for a change.
const droppedMountLabel = "dsv.unrecorded-mount"

// mountLookup is the first request of a connection, if that request looked up the mount of a path with a slash.
type mountLookup struct {
	caller string
	path   dsv.Namespace // with the client's namespace in front
}

// guardMountLookup stores this lookup of a mount for the later requests on its connection. Through a proxy, those take
// other connections and reach other nodes. So there it refuses a path that may be a dropped mount, as Vault refuses
// every path outside its mounts.
func (c *call) guardMountLookup(found dsv.Mount) error {
	name := strings.TrimSuffix(c.wildcard(), "/")
	asked, err := c.mountPath(name)
	mayBeMount := err == nil && strings.Contains(name, "/") && parseTarget("", name).endpoint == ""
	if !mayBeMount {
		return nil
	}
	if c.IsFirstOnConnection() {
		c.SetConnectionValue(mountLookup{c.Session.Caller.ID, asked})
	}
	first := firstSegment(name)
	isKnown := c.clientNameOf(found.Path) != first || first == defaultMount || path.Base(name) == viewName
	if isKnown || !c.mayDropMountUnseen() {
		return nil
	}
	// The holders have just confirmed this node's mounts.
	recorded, err := c.Gateway.Mounts.AppliedMount(asked)
	if err != nil || recorded.Path != "" || c.isSecretFor(auth.Read, asked) {
		return err
	}
	return invalid("%s is in no enabled mount, and behind a proxy DSV cannot tell whether it is a mount or a path in %s/. "+
		"Enable the mount that you mean with dsvctl mount create", name, first)
}

// mayDropMountUnseen reports whether a proxy has relayed the request from Vault's own client. Spring's lacks the header
// X-Vault-Request. It drops no part of a mount, and would take a refusal for version 1.
func (c *call) mayDropMountUnseen() bool {
	isRelayed := c.Header("X-Forwarded-For") != "" || c.Header("Forwarded") != "" || c.Header("Via") != ""
	return isRelayed && c.Header("X-Vault-Request") != ""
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

// noticeDroppedMount sets c.dropped, and warns a client that has dropped a part of its mount.
func (c *call) noticeDroppedMount() {
	if c.dropped = c.droppedMount(); !c.dropped.IsZero() {
		c.warn(fmt.Sprintf("%s is not an enabled mount, so -mount=%[1]s means %s/, and shares its secrets with all other such mounts. "+
			"Enable it with dsvctl mount create, and move its secrets into it.", c.dropped, requestTarget(c.R).mount))
	}
}

// guardDroppedMount calls write for an operation on the request's secret, unless the request comes through one dropped
// mount and the secret belongs to another, or is new and the mount may be misspelt. A client that uses only one such mount
// keeps working.
func (c *call) guardDroppedMount(op dsv.Op, write func(dsv.Op) (dsv.Written, error)) (dsv.Written, error) {
	if c.dropped.IsZero() || c.isSecret(c.dropped) {
		return write(op)
	}
	for {
		secret, err := c.Gateway.Secrets.Presence(c.Context(), c.Session, routeVerbs(c.Call), c.Path)
		if err != nil {
			return dsv.Written{}, err
		}
		if err := c.checkOwner(c.Path.String(), secret.Labels); err != nil {
			return dsv.Written{}, err
		}
		if other, _ := c.Gateway.Mounts.MountBeside(c.Context(), c.Session, c.Path.NS); other != "" && !secret.Exists {
			return dsv.Written{}, invalid("%s is not an enabled mount, so this would write %s. If you meant one like %s, check the spelling. "+
				"Otherwise enable it with dsvctl mount create", c.dropped, c.Path, other)
		}
		written, err := write(claim(op, secret, c.dropped))
		hasOwnCondition := op.Metadata != nil && op.Metadata.IfRevision != nil
		if dsv.CodeOf(err) != dsv.CodeRevisionMismatch || hasOwnCondition {
			return written, err
		}
	}
}

// checkOwner refuses a request that comes through one dropped mount, if a secret that it reads or writes belongs to another.
func (c *call) checkOwner(secret string, labels dsv.Labels) error {
	if c.dropped.IsZero() {
		return nil
	}
	owner := c.owningMount(labels)
	if owner.IsZero() || owner == c.dropped || c.isSecret(c.dropped) || c.isSecret(owner) {
		return nil
	}
	return invalid("%s and %s are not enabled mounts, so both mean %s/, and this would reach the other's secret %s. "+
		"Enable both with dsvctl mount create, and move their secrets into them", c.dropped, owner, requestTarget(c.R).mount, secret)
}

// owningMount returns the dropped mount that a secret belongs to, or zero. A label that a copy or a move has brought
// along from elsewhere does not count, because the clients of that mount cannot reach the secret here.
func (c *call) owningMount(labels dsv.Labels) dsv.Namespace {
	owner, _ := dsv.ParseNamespace(labels.Get(droppedMountLabel)) // It is zero without the label.
	shared, err := c.mountPath(requestTarget(c.R).mount)
	if err != nil || !strings.HasPrefix(owner.String(), shared.String()+"/") {
		return dsv.Namespace{}
	}
	return owner
}

// claim returns op so that it also gives a secret to a dropped mount, if that is needed and possible. The log then
// rejects op if the secret's metadata has changed, so only one of two mounts that write at once gets it.
func claim(op dsv.Op, secret gateway.Presence, mount dsv.Namespace) dsv.Op {
	var change dsv.MetadataChange
	if op.Metadata != nil {
		change = *op.Metadata
	}
	canSetLabels := op.Value.Reveal() != nil || op.Kind == dsv.OpSetMetadata
	keepsLabel := secret.Labels.Get(droppedMountLabel) == mount.String() && !change.ReplaceLabels
	if !canSetLabels || keepsLabel {
		return op
	}
	labels := change.Labels.Map()
	labels[droppedMountLabel] = mount.String()
	afterwards := maps.Clone(labels)
	if !change.ReplaceLabels {
		maps.Insert(afterwards, secret.Labels.All())
	}
	var err error
	if change.Labels, err = dsv.LabelsOf(labels); err != nil || len(afterwards) > dsv.MaxLabels {
		return op // The user's own labels leave no room.
	}
	change.IfRevision = cmp.Or(change.IfRevision, &secret.Revision)
	op.Metadata = &change
	return op
}

// isSecret reports whether the path of a mount lookup is known to name a secret. If so, the path was no mount, and the
// lookup came from a program whose parallel requests share connections, as Terraform's do.
func (c *call) isSecret(asked dsv.Namespace) bool {
	// Such a program may lack the right history, but it writes its other secrets as it writes this one.
	return c.isSecretFor(routeVerbs(c.Call), asked)
}

// isSecretFor reports whether a path names a secret on which the caller has verbs.
func (c *call) isSecretFor(verbs auth.Verb, asked dsv.Namespace) bool {
	namespace, key := path.Split(asked.String())
	secret, err := dsv.ParsePath(strings.TrimSuffix(namespace, "/"), key)
	if err != nil || !c.Session.Can(gateway.OnSecret(verbs, secret)) {
		return false
	}
	found, err := c.Gateway.Secrets.Presence(c.Context(), c.Session, verbs, secret)
	return err == nil && found.Exists
}
