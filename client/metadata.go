package client

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"github.com/dsvault/dsv"
)

// Metadata returns the labels, limits and due date of a secret. Of the options, only Consistency and MinPosition are
// used. The token needs the right history.
func (c *Client) Metadata(ctx context.Context, p dsv.Path, o *dsv.ReadOptions) (m dsv.Metadata, err error) {
	a, err := c.fetch(ctx, newSecretRead("metadata", http.MethodGet, p, "/metadata", o), &m)
	m.Position = a.position
	m.Level = levelIn(a.header)
	return m, err
}

// levelIn returns the format level that a response names, or 0.
func levelIn(header http.Header) uint32 {
	level, _ := strconv.ParseUint(header.Get("DSV-Level"), 10, 32)
	return uint32(level)
}

// SetMetadata changes the labels, limits and due date of a secret. It creates no version. The secret needs to have a
// version only for a due date.
func (c *Client) SetMetadata(ctx context.Context, p dsv.Path, change dsv.MetadataChange, o *WriteOptions) (dsv.Written, error) {
	since := o.addTo(dsv.Op{}).IfUnchangedSince
	others := *cmp.Or(o, &WriteOptions{})
	others.IfUnchangedSince = nil
	if others.needsJSONBody() {
		return dsv.Written{}, dsv.Invalid("options", "has fields that are not allowed in a change of metadata")
	}
	if c.EndToEnd() {
		return c.writeAtHolders(ctx, "set metadata", p, dsv.Op{Kind: dsv.OpSetMetadata, Metadata: &change, IfUnchangedSince: since}, o)
	}
	q := c.newSecretWrite("set metadata", http.MethodPatch, p, "/metadata", &others)
	q.setJSONBody(struct {
		dsv.MetadataChange
		IfUnchangedSince string `json:"if_unchanged_since,omitempty"`
	}{change, since})
	return c.doWrite(ctx, q)
}

// DeleteVersions hides the values of versions until they are undeleted. If the live version is among them, the secret
// is deleted. An empty list is an error.
func (c *Client) DeleteVersions(ctx context.Context, p dsv.Path, versions []uint64, o *WriteOptions) (dsv.Written, error) {
	return c.flagVersions(ctx, "delete", p, versions, o)
}

// UndeleteVersions undoes DeleteVersions. With another expiry in o, it also brings back an expired version, or extends the
// live one.
func (c *Client) UndeleteVersions(ctx context.Context, p dsv.Path, versions []uint64, o *WriteOptions) (dsv.Written, error) {
	return c.flagVersions(ctx, "undelete", p, versions, o)
}

func (c *Client) flagVersions(ctx context.Context, op string, p dsv.Path, versions []uint64, o *WriteOptions) (dsv.Written, error) {
	if len(versions) == 0 {
		return dsv.Written{}, dsv.Invalid("versions", "is empty: name the versions")
	}
	if c.EndToEnd() {
		return c.writeAtHolders(ctx, op, p, o.addTo(dsv.Op{Kind: dsv.OpKind(op + "_versions"), Versions: ascending(versions)}), o)
	}
	q := c.newSecretWrite(op, http.MethodPost, p, "/"+op+"-versions", o)
	q.setJSONBody(o.addTo(dsv.Op{Versions: ascending(versions)}))
	return c.doWrite(ctx, q)
}

// Purge destroys all versions of a secret, and removes its history, labels and limits. Its next version is 1.
//
// The rotation record of a rotated secret has its passwords too. So Purge removes that record as well, and refuses if
// it could not. To find the record, an end-to-end token needs the right list or history.
func (c *Client) Purge(ctx context.Context, p dsv.Path, o *WriteOptions) (dsv.Written, error) {
	if c.EndToEnd() {
		return c.writeAtHolders(ctx, "purge", p, o.addTo(dsv.Op{Kind: dsv.OpPurge}), o)
	}
	return c.doWrite(ctx, c.newSecretWrite("purge", http.MethodPost, p, "/purge", o))
}

// Limits returns the limits of a namespace. Of the options, only Consistency and MinPosition are used.
func (c *Client) Limits(ctx context.Context, ns dsv.Namespace, o *dsv.ReadOptions) (l dsv.NamespaceLimits, err error) {
	q := newReadCall("limits", http.MethodGet, ns.String(), nsURL(ns)+"/limits")
	o = cmp.Or(o, &dsv.ReadOptions{})
	q.setConsistency(o.Consistency, o.MinPosition)
	a, err := c.fetch(ctx, q, &l)
	l.Position = a.position
	return l, err
}

// SetLimits changes the limits of a namespace. They apply to later writes in and below it. Of the options, only
// IdempotencyKey is used.
func (c *Client) SetLimits(
	ctx context.Context, ns dsv.Namespace, change dsv.LimitsChange, o *WriteOptions,
) (l dsv.NamespaceLimits, err error) {
	if c.EndToEnd() {
		return atHolders(ctx, c, "set limits", ns.String(), func(ctx context.Context, h Holders) (dsv.NamespaceLimits, error) {
			return h.SetLimits(ctx, ns, change, *cmp.Or(o, &WriteOptions{}))
		})
	}
	q := &call{op: "set limits", name: ns.String(), method: http.MethodPatch, url: nsURL(ns) + "/limits", header: http.Header{}}
	c.setWriteHeaders(q, o)
	q.setJSONBody(change)
	a, err := c.fetch(ctx, q, &l)
	l.Position = a.position
	return l, err
}
