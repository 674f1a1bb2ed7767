package vault

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// unrecordedMount returns the mount that is reported to clients for a first segment that is not a recorded mount.
func unrecordedMount(path dsv.Namespace) dsv.Mount { return dsv.Mount{Path: path.String(), Version: 2} }

// mountPath returns the namespace of a mount that the client names.
func (c *call) mountPath(name string) (dsv.Namespace, error) {
	if isBuiltIn(name) {
		return dsv.Namespace{}, unsupported(onlyKV + ", and " + firstSegment(name) + "/ is none of its mounts")
	}
	return namespaceAt(join(c.namespace(), name))
}

// clientNameOf returns a namespace as the client names it, or "" unless it lies below the client's namespace.
func (c *call) clientNameOf(path string) string {
	name, above := dsv.Unescape(path), c.namespace()
	if above == "" {
		return name
	}
	if name, below := strings.CutPrefix(name, above+"/"); below {
		return name
	}
	return ""
}

// mountOf returns the mount that is reported to clients for a path: the recorded one, or else the first segment. The
// caller needs a right in it.
func (c *call) mountOf(path string) (dsv.Mount, error) {
	first, err := c.mountPath(firstSegment(path))
	if err != nil {
		return dsv.Mount{}, err
	}
	if err := c.Session.Authorize(gateway.InMount(first)); err != nil {
		return dsv.Mount{}, err
	}
	mount, err := c.Gateway.Mounts.MountOf(c.Context(), c.Session, mountScope(c.namespace(), path))
	switch {
	case err != nil:
		return dsv.Mount{}, err
	case c.clientNameOf(mount.Path) != "":
		return mount, nil
	case mount.Path == "" || mount.Disabled:
		return unrecordedMount(first), nil
	}
	mount.Path = first.String() // The client's namespace lies in the mount.
	return mount, nil
}

// namedMount returns the mount whose name the request has. notFoundFormat is Vault's error text if there is none.
func (c *call) namedMount(notFoundFormat string) (dsv.Mount, error) {
	mount, err := c.mountOf(c.wildcard())
	if err == nil && (mount.Disabled || c.clientNameOf(mount.Path) != c.wildcard()) {
		return dsv.Mount{}, invalid(notFoundFormat, c.wildcard()+"/")
	}
	return mount, err
}

// describeMount describes a mount. Its ids follow from its path.
func describeMount(mount dsv.Mount) object {
	id := sha256.Sum256([]byte(dsv.Unescape(mount.Path)))
	return object{
		"type":                    "kv",
		"options":                 describeOptions(mount),
		"description":             mount.Description,
		"accessor":                fmt.Sprintf("kv_%x", id[:4]),
		"uuid":                    fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16]),
		"config":                  describeLeases(mount.DefaultLeaseSeconds, mount.MaxLeaseSeconds),
		"local":                   false,
		"seal_wrap":               false,
		"external_entropy_access": false,
		"deprecation_status":      "supported",
		"plugin_version":          "",
		"running_plugin_version":  "v" + serverVersion,
		"running_sha256":          "",
	}
}

// describeOptions returns the options as they were given, because Terraform compares them with its files.
func describeOptions(mount dsv.Mount) object {
	options := object{}
	if !mount.ImplicitVersion {
		options["version"] = strconv.FormatInt(mount.Version, 10)
	}
	if mount.PlainValues != nil {
		options[plainValues] = strconv.FormatBool(*mount.PlainValues)
	}
	return options
}

func describeLeases(defaultTTL, maxTTL int64) object {
	return object{defaultLeaseTTL: defaultTTL, maxLeaseTTL: maxTTL, "force_no_cache": false}
}

// findMount is GET sys/internal/ui/mounts/*, which clients call before they use a path. It never answers 404, from
// which they would conclude that the engine has version 1.
func (c *call) findMount() error {
	mount, err := c.mountOf(c.wildcard())
	if err != nil {
		return err
	}
	if mount.Disabled { // Only its path is left, which works like an unrecorded one.
		mount = dsv.Mount{Path: mount.Path, Version: 2}
	}
	if err := c.guardMountLookup(mount); err != nil {
		return err
	}
	data := describeMount(mount)
	data["path"] = c.clientNameOf(mount.Path) + "/"
	return c.reply(data)
}

// readMount is GET sys/mounts/*.
func (c *call) readMount() error {
	mount, err := c.namedMount("No secret engine mount at %s")
	if err != nil {
		return err
	}
	return c.replyFlat(describeMount(mount))
}

// readTuning is GET sys/mounts/*/tune.
func (c *call) readTuning() error {
	mount, err := c.namedMount("cannot fetch sysview for path %q")
	if err != nil {
		return err
	}
	tuning := describeLeases(defaultLease(mount), cmp.Or(mount.MaxLeaseSeconds, systemLease))
	tuning["description"] = mount.Description
	if options := describeOptions(mount); len(options) > 0 {
		tuning["options"] = options
	}
	return c.replyFlat(tuning)
}
