package gateway

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// A page of a tree ends early at these limits, so that neither a rare filter nor large labels make it costly.
const (
	maxPageNamespaces = 2000
	maxPageLabelBytes = 1 << 20
)

// ListTree returns one page of the secrets in and below a namespace that the caller may list, by namespace and then by
// key. o.Limit must be set. A page that has a Next may be short or empty. It is as fresh as [Secrets.Namespaces].
func (sec *Secrets) ListTree(ctx context.Context, s *Session, o dsv.TreeOptions, selectors ...parse.Selector) (dsv.Names, error) {
	page := treePage{secrets: sec, session: s, options: o.ListOptions, selectors: selectors}
	page.Namespace = o.Below
	page.Names.Names = []dsv.Name{}
	after, err := o.Start()
	if err != nil {
		return page.Names, err
	}
	roots, err := s.AuthorizeListing(o.Below)
	if err != nil {
		return page.Names, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	if o.MinPosition != nil {
		o.Consistency = dsv.Strict // One offset says nothing about the other partitions.
	}
	if err := sec.waitAllPartitions(ctx, o.Consistency); err != nil {
		return page.Names, err
	}
	err = sec.throttledView(ctx, s.Caller.Account, 0, func(tx store.Txn) error { return page.fill(tx, roots, after) })
	return page.Names, request.WithOp(err, "list", "")
}

// treePage collects one page of a ListTree.
type treePage struct {
	dsv.Names
	secrets    *Secrets
	session    *Session
	options    dsv.ListOptions
	selectors  parse.Selectors
	labelBytes int
}

func (t *treePage) fill(tx store.Txn, roots []auth.Prefix, after dsv.Path) error {
	isUnderRoot := func(ns dsv.Namespace) bool {
		return slices.ContainsFunc(roots, func(root auth.Prefix) bool { return root.Covers(ns) })
	}
	if !after.Key.IsZero() && isUnderRoot(after.NS) {
		if err := t.add(tx, after.NS, after.Key.String()); err != nil || t.Next != "" {
			return err
		}
	}
	walk := namespaceWalk{tx: tx}
	for p := range dsv.Partition(t.secrets.partitions.Count()) {
		for _, root := range roots {
			if err := walk.seek(p, root, after.NS); err != nil {
				return err
			}
		}
	}
	for visited := 1; t.Next == ""; visited++ {
		ns, err := walk.next()
		if err != nil || ns.IsZero() {
			return err
		}
		if err := t.add(tx, ns, ""); err != nil {
			return err
		}
		// Next shows the name of the namespace, so the caller must be allowed to list all of it.
		if visited >= maxPageNamespaces && t.session.Can(OnNamespace(auth.List, ns)) {
			t.Next = cmp.Or(t.Next, ns.String())
		}
	}
	return nil
}

// add appends the secrets of a namespace that follow a key. It sets Next if the page has no room for one of them.
func (t *treePage) add(tx store.Txn, ns dsv.Namespace, afterKey string) error {
	if !t.session.Can(AnyOnNamespace(auth.List, ns)) {
		return nil
	}
	room := t.options.Limit - len(t.Names.Names)
	if t.labelBytes > maxPageLabelBytes {
		room = 0
	}
	q := t.session.listQuery(ns, t.options, t.selectors)
	q.After = afterKey
	q.Limit = max(room, 1)
	found, more, err := meta.List(tx, t.secrets.partitions.PartitionOf(ns), q)
	for _, listed := range found[:min(room, len(found))] {
		name := t.secrets.nameOf(listed)
		name.Namespace = ns.String()
		t.Names.Names = append(t.Names.Names, name)
		for label, value := range name.Labels.All() {
			t.labelBytes += len(label) + len(value)
		}
	}
	if more || len(found) > room {
		last := t.Names.Names[len(t.Names.Names)-1]
		t.Next = last.Namespace + ":" + last.Key
	}
	return err
}

// namespaceWalk merges the namespaces of several partitions and prefixes into byte order.
type namespaceWalk struct {
	tx    store.Txn
	heads []walkHead // sorted
}

// walkHead is the next namespace of one partition that begins with the text of a root.
type walkHead struct {
	partition dsv.Partition
	root      auth.Prefix
	ns        dsv.Namespace
}

// seek adds the head that follows a namespace, if there is one.
func (w *namespaceWalk) seek(p dsv.Partition, root auth.Prefix, after dsv.Namespace) error {
	ns, err := meta.NextNamespace(w.tx, p, root.String(), after.String())
	if err != nil || ns.IsZero() {
		return err
	}
	i, _ := slices.BinarySearchFunc(w.heads, ns.String(), func(h walkHead, name string) int {
		return strings.Compare(h.ns.String(), name)
	})
	w.heads = slices.Insert(w.heads, i, walkHead{p, root, ns})
	return nil
}

// next returns the next namespace under a root, or the zero one at the end.
func (w *namespaceWalk) next() (dsv.Namespace, error) {
	for len(w.heads) > 0 {
		head := w.heads[0]
		w.heads = w.heads[1:]
		if err := w.seek(head.partition, head.root, head.ns); err != nil || head.root.Covers(head.ns) {
			return head.ns, err
		}
	}
	return dsv.Namespace{}, nil
}
