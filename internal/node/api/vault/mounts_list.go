package vault

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// defaultMount is where clients look unless they are told otherwise. It is listed even while it is empty.
const defaultMount = "secret"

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

// mounts describes the enabled mounts in which the caller has a right, and the first segments that are in use.
func (c *call) mounts() (object, error) {
	root, err := auth.ParsePrefix(dsv.EscapeSegment(c.namespace()))
	if err != nil {
		return nil, pathError(c.namespace(), err)
	}
	t := &tree{call: c}
	recorded, err := readAfterCatchUp(t, func(consistency dsv.Consistency) ([]dsv.Mount, error) {
		return c.Gateway.Mounts.Mounts(c.Context(), c.Session, root.String(), consistency)
	})
	if err != nil {
		return nil, err
	}
	mounts := object{}
	hasRecordedMounts := map[string]bool{} // by first segment
	for _, mount := range recorded {
		name := c.clientNameOf(mount.Path)
		hasRecordedMounts[firstSegment(name)] = true
		if name != "" && !mount.Disabled && !isBuiltIn(name) {
			mounts[name+"/"] = describeMount(mount)
		}
	}

	used, err := (&tree{call: c, logUnavailable: t.logUnavailable}).firstSegments(root)
	if err != nil {
		return nil, err
	}
	for name := range used {
		path, err := c.mountPath(name)
		if name == "" || err != nil || mounts[name+"/"] != nil || !c.Session.Can(gateway.InMount(path)) {
			continue
		}
		if hasRecordedMounts[name] { // Beside kv/prod/, kv/ is a mount only while it has secrets of its own.
			outside, err := c.Gateway.Mounts.FindUnmounted(c.Context(), c.Session, path)
			if err != nil {
				return nil, err
			}
			if outside == "" {
				continue
			}
		}
		mounts[name+"/"] = describeMount(unrecordedMount(path))
	}
	return mounts, nil
}

// firstSegments returns the children of root that the caller's rules name, those in which it can list secrets,
// and the default mount.
func (t *tree) firstSegments(root auth.Prefix) (map[string]bool, error) {
	names := map[string]bool{defaultMount: true}
	for verb := auth.Create; verb <= auth.Destroy; verb <<= 1 {
		for _, reached := range t.Session.RuleRoots(verb, root) {
			names[firstSegment(t.clientNameOf(reached.String()))] = true
		}
	}
	if !t.Session.Can(gateway.Access{Scope: gateway.ScopeTree, Verbs: auth.List, Tree: root}) {
		return names, nil
	}
	folders, err := t.folders(root.String(), false)
	for _, folder := range folders {
		names[firstSegment(folder)] = true
	}
	return names, err
}
