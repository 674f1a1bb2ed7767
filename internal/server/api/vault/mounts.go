package vault

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

// defaultMount is where clients look unless they are told otherwise. It is listed even while it is empty.
const defaultMount = "secret"

// onTree describes an access with a verb to any namespace at or below a path.
func (c *call) onTree(verb auth.Verb, path string) (coordinator.Access, error) {
	full := join(vaultNamespace(c.R.Header), path)
	tree, err := auth.ParsePrefix(dsv.EscapeSegment(full))
	return coordinator.Access{Scope: coordinator.ScopeTree, Verbs: verb, Tree: tree}, pathError(full, err)
}

// onMount describes the use of a mount, for which any right in it is enough.
func (c *call) onMount(mount string) (coordinator.Access, error) {
	if first, _, _ := strings.Cut(mount, "/"); slices.Contains(builtIn, first) {
		return coordinator.Access{}, unsupported(onlyKV + ", and " + first + "/ is none of its mounts")
	}
	access, err := c.onTree(auth.Read, mount)
	for verb := auth.Create; err == nil && verb <= auth.Destroy; verb <<= 1 {
		other := access
		other.Verbs = verb
		if !c.Session.Can(access) && c.Session.Can(other) {
			access = other
		}
	}
	return access, err
}

// authorizeMount refuses a mount that the caller cannot use, or that cannot exist.
func (c *call) authorizeMount(mount string) error {
	access, err := c.onMount(mount)
	if err != nil {
		return err
	}
	if err := c.Session.Authorize(access); err != nil {
		return err
	}
	// Clients are told the first segment of a path as its mount. So they would keep the entries of kv/prod and kv/test
	// under the same names, if either seemed to be a mount.
	if first, _, nested := strings.Cut(strings.Trim(mount, "/"), "/"); nested {
		return unsupported(fmt.Sprintf(
			"a mount of DSV has no slash in its name. Use the mount %q, and put the rest in front of each entry's path", first))
	}
	return nil
}

// describeMount describes a mount. Nothing is stored about one, so its ids follow from its name.
func (c *call) describeMount(mount string) object {
	id := sha256.Sum256([]byte(join(vaultNamespace(c.R.Header), mount)))
	return object{
		"type":                    "kv",
		"options":                 object{"version": "2"},
		"description":             "",
		"accessor":                fmt.Sprintf("kv_%x", id[:4]),
		"uuid":                    fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16]),
		"config":                  noLeases(),
		"local":                   false,
		"seal_wrap":               false,
		"external_entropy_access": false,
		"deprecation_status":      "supported",
		"plugin_version":          "",
		"running_plugin_version":  "v" + serverVersion,
		"running_sha256":          "",
	}
}

func noLeases() object {
	return object{"default_lease_ttl": 0, "max_lease_ttl": 0, "force_no_cache": false}
}

// mounts describes the mounts that the caller's rules name, and those in which it can list secrets.
func (c *call) mounts() (object, error) {
	listing, err := c.onTree(auth.List, "")
	if err != nil {
		return nil, err
	}
	root := listing.Tree.String()
	var paths []string
	if c.Session.Can(listing) {
		t := &tree{call: c}
		if paths, err = t.folders(root, false); err != nil {
			return nil, err
		}
	}
	for verb := auth.Create; verb <= auth.Destroy; verb <<= 1 {
		for _, tree := range c.Session.Reach(verb, listing.Tree) {
			paths = append(paths, dsv.Unescape(strings.TrimPrefix(tree.String()[len(root):], "/")))
		}
	}
	mounts := object{}
	for _, path := range append(paths, defaultMount) {
		mount, _, _ := strings.Cut(path, "/")
		if access, err := c.onMount(mount); mount != "" && err == nil && c.Session.Can(access) {
			mounts[mount+"/"] = c.describeMount(mount)
		}
	}
	return mounts, nil
}

// listMounts is GET sys/mounts.
func (c *call) listMounts() error {
	mounts, err := c.mounts()
	if err != nil {
		return err
	}
	return c.replyFlat(mounts)
}

// listMountsForUI is GET sys/internal/ui/mounts.
func (c *call) listMountsForUI() error {
	mounts, err := c.mounts()
	if err != nil {
		return err
	}
	return c.reply(object{"secret": mounts, "auth": object{}})
}

// findMount is GET sys/internal/ui/mounts/*, which clients ask before they use a path. It never answers 404,
// from which they would conclude that the engine has version 1.
func (c *call) findMount() error {
	mount, _, _ := strings.Cut(c.wildcard(), "/")
	if err := c.authorizeMount(mount); err != nil {
		return err
	}
	data := c.describeMount(mount)
	data["path"] = mount + "/"
	return c.reply(data)
}

// readMount is GET sys/mounts/*.
func (c *call) readMount() error {
	if err := c.authorizeMount(c.wildcard()); err != nil {
		return err
	}
	return c.replyFlat(c.describeMount(c.wildcard()))
}

// readTuning is GET sys/mounts/*/tune.
func (c *call) readTuning() error {
	if err := c.authorizeMount(c.wildcard()); err != nil {
		return err
	}
	tuning := noLeases()
	tuning["description"] = ""
	tuning["options"] = object{"version": "2"}
	return c.replyFlat(tuning)
}

// enableMount is POST sys/mounts/*. It succeeds if it asks for what every mount is already, so that scripts which
// set a Vault up keep working.
func (c *call) enableMount() error {
	body, version, err := c.readMountRequest()
	if err != nil {
		return err
	}
	engine := body.text("type")
	if engine != "kv-v2" && (engine != "kv" || version != "2") {
		return unsupported(onlyKV)
	}
	if body.text("description") != "" {
		c.warn("DSV keeps no description of a mount.")
	}
	return c.done()
}

// tuneMount is POST sys/mounts/*/tune. It succeeds for "kv enable-versioning".
func (c *call) tuneMount() error {
	_, version, err := c.readMountRequest()
	if err != nil {
		return err
	}
	if version != "2" {
		return unsupported("a mount of DSV has no other settings than those of MOUNT/config")
	}
	return c.done()
}

// readMountRequest returns the body of a request about a mount, and the engine's version that it asks for.
func (c *call) readMountRequest() (body *params, version string, err error) {
	if err := c.authorizeMount(c.wildcard()); err != nil {
		return nil, "", err
	}
	if body, err = c.readParams(maxParams); err != nil {
		return nil, "", err
	}
	options := &params{node: body.object("options")}
	version = options.text("version")
	return body, version, cmp.Or(body.err, options.err)
}
