package client

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Confirmation describes the cluster as reported by k of the members that an end-to-end client's fingerprint pins. k is
// the number of shards that rebuild a value.
type Confirmation struct {
	Fingerprint string // the cluster's current fingerprint
	Protected   dsv.Protected

	MembersChanged bool         // the members or their keys differ from the pinned ones
	Gone           []dsv.NodeID // the pinned members that have left, or have new keys
	Spare          int          // how many more pinned members may fail before the client cannot start
}

// Warning explains how the client's outdated fingerprint reduces its fault tolerance, or returns "" if it does not.
func (c Confirmation) Warning() string {
	if len(c.Gone) == 0 {
		return ""
	}
	gone := strings.Join(lists.Map(c.Gone, func(id dsv.NodeID) string { return string(id) }), ", ")
	return fmt.Sprintf("the fingerprint is old: it still trusts the former keys of %s, so this client tolerates only %d more failed nodes. "+
		"The nodes confirm the new fingerprint %s", gone, c.Spare, c.Fingerprint)
}

// checkBeforeNamespace calls Config.BeforeNamespace if q is about a namespace.
func (c *Client) checkBeforeNamespace(q *call) error {
	if c.cfg.BeforeNamespace == nil || q.namespace().IsZero() {
		return nil
	}
	return c.cfg.BeforeNamespace(q.namespace())
}

// checkBeforeValue calls Config.BeforeValue if q would send a value to a gateway.
func (c *Client) checkBeforeValue(ctx context.Context, q *call) error {
	if c.cfg.BeforeValue == nil || c.EndToEnd() || q.valueNS.IsZero() {
		return nil
	}
	err := c.cfg.BeforeValue(ctx, c, q.valueNS)
	if e, ok := err.(*dsv.Error); ok {
		named := *e
		named.Op = q.op
		named.Path = q.name
		return &named
	}
	return err
}

// namespaceIn returns the namespace in a path of the native API, or the zero Namespace.
func namespaceIn(path string) dsv.Namespace {
	escaped, _, _ := strings.Cut(strings.TrimPrefix(path, "/v1/ns/"), "/")
	name, _ := url.PathUnescape(escaped) // A malformed name gives the zero Namespace.
	ns, _ := dsv.ParseNamespace(name)
	return ns
}
