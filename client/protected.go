package client

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Confirmation describes the cluster as k of the members that an end-to-end client has pinned report it.
type Confirmation struct {
	Fingerprint string // the cluster's current one
	Protected   dsv.Protected

	MembersChanged bool         // the members or their keys differ from the pinned ones
	Gone           []dsv.NodeID // the pinned members that have left, or have new keys
	Spare          int          // how many more pinned members may fail before the client cannot start
}

// Warning says what the client's old fingerprint costs it, or returns "" if it costs nothing.
func (c Confirmation) Warning() string {
	if len(c.Gone) == 0 {
		return ""
	}
	gone := strings.Join(lists.Map(c.Gone, func(id dsv.NodeID) string { return string(id) }), ", ")
	return fmt.Sprintf("the fingerprint is old: it still trusts the former keys of %s, so this client can lose only %d more of its nodes. "+
		"The nodes confirm the new fingerprint %s", gone, c.Spare, c.Fingerprint)
}

// maySend asks Config.BeforeValue whether a gateway may get a call with a value for a namespace.
func (c *Client) maySend(ctx context.Context, q *call) error {
	if c.cfg.BeforeValue == nil || c.EndToEnd() || q.valuesFor.IsZero() {
		return nil
	}
	err := c.cfg.BeforeValue(ctx, c, q.valuesFor)
	if e, ok := err.(*dsv.Error); ok {
		named := *e
		named.Op = q.op
		named.Path = q.name
		return &named
	}
	return err
}

// namespaceIn returns the namespace that a path of the native API names, or the zero one.
func namespaceIn(path string) dsv.Namespace {
	escaped, _, _ := strings.Cut(strings.TrimPrefix(path, "/v1/ns/"), "/")
	name, _ := url.PathUnescape(escaped) // A faulty name is no namespace.
	ns, _ := dsv.ParseNamespace(name)
	return ns
}
