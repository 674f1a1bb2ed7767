package vault

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// nameBytes is roughly what a listed name takes in memory, beside three copies of its text.
const nameBytes = 64

// tree shows namespaces and their keys as Vault's folders, to one request. It shows only what the caller may list.
// All names that it returns are in the client's spelling.
type tree struct {
	*call

	// consistency is Local once this node has caught up with the whole log. So a scan needs one round trip,
	// however many namespaces it has.
	consistency    dsv.Consistency
	logUnavailable bool
}

// showsDeleted reports whether deleted secrets are listed. To clients of version 1 they are gone.
func (t *tree) showsDeleted() bool { return t.Route.Pattern != kv1 }

// namespaces returns one page of the namespaces at and below root.
func (t *tree) namespaces(root, after string) (dsv.Namespaces, error) {
	return readAfterCatchUp(t, func(consistency dsv.Consistency) (dsv.Namespaces, error) {
		o := dsv.ListOptions{Prefix: root, After: after, Limit: dsv.MaxList, Deleted: t.showsDeleted(), Consistency: consistency}
		return t.Gateway.Secrets.Namespaces(t.Context(), t.Session, o)
	})
}

// readAfterCatchUp makes a read that waits until this node has applied the log to its end. It reads locally if an
// earlier read of this request has already waited, or if the log is unavailable.
func readAfterCatchUp[T any](t *tree, read func(dsv.Consistency) (T, error)) (T, error) {
	if t.logUnavailable {
		return read(dsv.Local)
	}
	page, err := read(t.consistency)
	switch {
	case dsv.CodeOf(err) == dsv.CodeLogUnavailable:
		// Reads go on without the log, so lists do too. Holders can still confirm the keys of each folder.
		t.logUnavailable = true
		t.warn("The log is unavailable, so the newest folders may be missing.")
		return read(dsv.Local)
	case err == nil:
		t.consistency = dsv.Local
	}
	return page, err
}

// folders returns the folders below the namespace root ("" for the top), sorted, each with a slash at its end.
// With deep, those are the folders of any depth that have keys. Otherwise they are the children of root.
func (t *tree) folders(root string, deep bool) ([]string, error) {
	var folders []string
	for after := ""; ; {
		page, err := t.namespaces(root, after)
		if err != nil {
			return nil, err
		}
		for _, ns := range page.Namespaces {
			after = ns
			folder := strings.TrimPrefix(ns[len(root):], "/")
			if child, _, isDeeper := strings.Cut(folder, "/"); isDeeper && !deep {
				folder = child
				after = join(root, child) + "/~" // The tilde sorts after every name in the child.
			}
			if folder == "" {
				continue
			}
			if folders, err = t.add(folders, folder+"/"); err != nil {
				return nil, err
			}
		}
		if page.Next == "" {
			slices.Sort(folders)
			return slices.Compact(folders), nil
		}
	}
}

// keys returns the keys of a namespace, each with dir in front.
func (t *tree) keys(ns dsv.Namespace, dir string, consistency dsv.Consistency) ([]string, error) {
	if !t.Session.Can(gateway.AnyOnNamespace(auth.List, ns)) {
		return nil, nil
	}
	var keys []string
	o := dsv.ListOptions{Limit: dsv.MaxList, Deleted: t.showsDeleted(), Consistency: consistency}
	for {
		page, err := t.Gateway.Secrets.List(t.Context(), t.Session, ns, o)
		if err != nil {
			return nil, err
		}
		for _, name := range page.Names {
			if err := t.checkOwner(ns.String()+":"+name.Key, name.Labels); err != nil {
				return nil, err
			}
			if keys, err = t.add(keys, dsv.EscapeSegment(dir)+name.Key); err != nil {
				return nil, err
			}
		}
		if page.Next == "" {
			return keys, nil
		}
		o.After = page.Next
	}
}

// add appends a stored name in the client's spelling, and charges it to the caller.
func (t *tree) add(names []string, stored string) ([]string, error) {
	return append(names, dsv.Unescape(stored)), t.ChargeMemory(nameBytes + 3*len(stored))
}

// page selects a part of a sorted listing.
type page struct {
	after string
	limit int // 0 = all
}

// apply sorts names, and returns those on the page. Escaped names sort differently from unescaped ones, so the store's
// order is of no use.
func (p page) apply(names []string) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return name <= p.after })
	slices.Sort(names)
	if p.limit > 0 && len(names) > p.limit {
		return names[:p.limit]
	}
	return names
}

// list returns the keys and the folders in a namespace.
func (t *tree) list(ns dsv.Namespace, p page) ([]string, error) {
	folders, err := t.folders(ns.String(), false)
	if err != nil {
		return nil, err
	}
	keys, err := t.keys(ns, "", dsv.Strict)
	return p.apply(append(keys, folders...)), err
}

// scan returns the paths of the keys in and below a namespace. It skips the folders that lie outside the page.
func (t *tree) scan(root dsv.Namespace, p page) ([]string, error) {
	folders, err := t.folders(root.String(), true)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, folder := range slices.Insert(folders, 0, "") {
		if folder < p.after && !strings.HasPrefix(p.after, folder) {
			continue
		}
		if p.limit > 0 && len(paths) >= p.limit {
			paths = p.apply(paths)
			if len(paths) == p.limit && paths[p.limit-1] < folder {
				break
			}
		}
		ns, err := namespaceAt(join(dsv.Unescape(root.String()), strings.TrimSuffix(folder, "/")))
		if err != nil {
			return nil, err
		}
		keys, err := t.keys(ns, folder, t.consistency)
		if err != nil {
			return nil, err
		}
		paths = append(paths, keys...)
	}
	return p.apply(paths), nil
}
