package vault

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

const (
	defaultLeaseTTL = "default_lease_ttl"
	maxLeaseTTL     = "max_lease_ttl"
	plainValues     = "plain_values" // an option that only DSV has
)

// mountRequest is a request to enable or tune a mount.
type mountRequest struct {
	path    dsv.Namespace
	engine  string
	change  dsv.MountChange
	ignored []string // the settings that it asks for, and that DSV does not have
}

// readMountRequest reads the lease times from the object config when enabling, and from the body when tuning.
func (c *call) readMountRequest() (q mountRequest, err error) {
	if q.path, err = c.mountPath(c.wildcard()); err != nil {
		return q, err
	}
	if err := c.Session.Authorize(gateway.InMount(q.path)); err != nil {
		return q, err
	}
	body, err := c.readParams(maxParams)
	if err != nil {
		return q, err
	}
	options := &params{jsonNode: body.object("options")}
	config := &params{jsonNode: body.object("config")}
	q.engine = body.text("type")
	q.change.Version = int64(options.integer("version"))
	q.change.DefaultLeaseSeconds = eitherLeaseTime(config, body, defaultLeaseTTL)
	q.change.MaxLeaseSeconds = eitherLeaseTime(config, body, maxLeaseTTL)
	if body.has("description") && !body.get("description").isNull() {
		q.change.Description = new(body.text("description"))
	}
	if options.has(plainValues) {
		q.change.PlainValues = new(options.boolean(plainValues))
	}
	q.ignored = slices.Concat(
		otherSettings(body, "type", "path", "mount_point", "description", "options", "config", defaultLeaseTTL, maxLeaseTTL),
		otherSettings(config, defaultLeaseTTL, maxLeaseTTL),
		otherSettings(options, "version", plainValues),
	)
	return q, cmp.Or(body.err, options.err, config.err)
}

// eitherLeaseTime returns the lease time in config, or else the one in body. Both must be well-formed.
func eitherLeaseTime(config, body *params, name string) *int64 {
	ofConfig := leaseTime(config, name)
	ofBody := leaseTime(body, name)
	return cmp.Or(ofConfig, ofBody)
}

// leaseTime reads a lease time in seconds. It is nil if the request leaves it as it is.
func leaseTime(p *params, name string) *int64 {
	switch p.text(name) {
	case "":
		return nil
	case "system":
		return new(int64)
	}
	return new(int64(p.duration(name) / time.Second))
}

// otherSettings returns the unknown parameters that have a non-default value. Clients send every parameter, including
// those that their user has not set.
func otherSettings(p *params, known ...string) []string {
	return slices.DeleteFunc(p.unknown(known...), func(name string) bool {
		value := p.get(name)
		if value.kind == '[' {
			return strings.Join(p.list(name), "") == ""
		}
		text, _ := value.scalar()
		return len(value.members) == 0 && slices.Contains([]string{"", "0", "false", "hidden"}, text)
	})
}

// enableMount is POST sys/mounts/*.
func (c *call) enableMount() error {
	q, err := c.readMountRequest()
	if err != nil {
		return err
	}
	switch q.engine {
	case "kv-v2":
		q.change.Version = 2
	case "kv-v1":
		q.change.Version = 1
	case "kv", "generic":
		q.change.ImplicitVersion = q.change.Version == 0
		q.change.Version = cmp.Or(q.change.Version, 1)
	case "":
		return invalid("backend type must be specified as a string")
	default:
		return unsupported(noOtherEngines)
	}
	if len(q.ignored) > 0 {
		c.warn("A mount of DSV does not have these settings: [" + strings.Join(q.ignored, " ") + "]")
	}
	// Clients send what their user has left out as zero, which must not undo a tuning when a script runs again.
	q.change.Description = unlessZero(q.change.Description)
	q.change.DefaultLeaseSeconds = unlessZero(q.change.DefaultLeaseSeconds)
	q.change.MaxLeaseSeconds = unlessZero(q.change.MaxLeaseSeconds)

	worksUnrecorded := q.change.Version == 2 && q.change.PlainValues == nil
	if worksUnrecorded && !c.Session.Can(gateway.OnMount(q.path)) && c.isVersion2Already() {
		return c.replyUnrecorded(q.change)
	}
	mount, err := c.Gateway.Mounts.EnableMount(c.Context(), c.Session, q.path, q.change, gateway.Meta{RequestID: c.ID})
	if err != nil {
		return err
	}
	if strings.Contains(c.wildcard(), "/") { // A slash that only comes from the namespace has misled no client.
		c.warnings = append(c.warnings, mount.Warnings...)
	}
	return c.replyEmpty()
}

func unlessZero[T comparable](p *T) *T {
	var zero T
	if p == nil || *p == zero {
		return nil
	}
	return p
}

// isVersion2Already reports whether the request's mount is already reported to clients with version 2, whether it is
// recorded or not.
func (c *call) isVersion2Already() bool {
	mount, err := c.mountOf(c.wildcard())
	return err == nil && (mount.Version == 2 || mount.Disabled) && c.clientNameOf(mount.Path) == c.wildcard()
}

// replyUnrecorded answers a request to enable a mount that works without being recorded. This lets scripts that set up
// a Vault run with few rights.
func (c *call) replyUnrecorded(change dsv.MountChange) error {
	if change != (dsv.MountChange{Version: 2}) {
		c.warn("The mount works, but its description and lease times are not stored. That needs the read, list, " +
			"create, update and destroy rights on all of it.")
	}
	return c.replyEmpty()
}

// tuneMount is POST sys/mounts/*/tune. Tuning an unrecorded first segment records it as a mount.
func (c *call) tuneMount() error {
	q, err := c.readMountRequest()
	if err != nil {
		return err
	}
	if len(q.ignored) > 0 {
		return unsupported(fmt.Sprintf("a mount of DSV has a description, lease times, a version and plain_values, but no setting %.64q", q.ignored[0]))
	}
	mount, err := c.namedMount("tune of path %q failed: no mount entry found")
	switch {
	case err != nil:
		return err
	case q.change == dsv.MountChange{}, mount.Version == 2 && q.change == dsv.MountChange{Version: 2}:
		return c.replyEmpty()
	case mount.Version == 2 && q.change.Version == 1:
		return invalid("cannot downgrade mount from version 2")
	}
	_, err = c.Gateway.Mounts.TuneMount(c.Context(), c.Session, q.path, q.change, gateway.Meta{RequestID: c.ID})
	if dsv.KindOf(err) == dsv.KindNotFound {
		q.change.Adopt = true // Nobody has enabled it, so nobody expects it to own its secrets.
		_, err = c.Gateway.Mounts.EnableMount(c.Context(), c.Session, q.path, q.change, gateway.Meta{RequestID: c.ID})
	}
	if err != nil {
		return err
	}
	return c.replyEmpty()
}

// disableMount is DELETE sys/mounts/*.
func (c *call) disableMount() error {
	path, err := c.mountPath(c.wildcard())
	if err != nil {
		return err
	}
	ctx := c.ExtendDeadline(gateway.DisableTimeout)
	if err := c.Gateway.Mounts.DisableMount(ctx, c.Session, path, false, gateway.Meta{RequestID: c.ID}); err != nil {
		return err
	}
	return c.replyEmpty()
}
