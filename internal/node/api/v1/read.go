package v1

import (
	"net/http"
	"strconv"

	"github.com/dsvault/dsv"
)

// get is GET …/secrets/{key}.
func (c call) get() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	f, err := c.Gateway.Secrets.Get(c.Context(), c.Session, c.Path, o)
	if err != nil {
		return err
	}
	c.setPosition(f.Position, f.Lag, isLocal(o))
	return c.sendFound(f)
}

// sendFound answers with a value, as JSON or as bytes, and wipes it.
func (c call) sendFound(f dsv.Found) error {
	defer f.Value.Wipe()
	if err := c.ChargeMemory(f.Value.Len()); err != nil {
		return err
	}
	if wantsBytes(c.Header("Accept")) {
		setVersionHeaders(c.W.Header(), f)
		return c.Send(http.StatusOK, mediaBytes, f.Value.Reveal())
	}
	c.W.Header()["Etag"] = etag(f.Version)
	b := dsv.AppendWithValue(nil, f, f.Value)
	defer clear(b)
	return c.Send(http.StatusOK, mediaJSON, b)
}

// head is HEAD …/secrets/{key}.
func (c call) head() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	f, err := c.Gateway.Secrets.Head(c.Context(), c.Session, c.Path, o)
	if err != nil {
		return err
	}
	c.setPosition(f.Position, f.Lag, isLocal(o))
	setVersionHeaders(c.W.Header(), f)
	return c.SendEmpty(http.StatusOK)
}

// history is GET …/secrets/{key}/versions.
func (c call) history() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	h, err := c.Gateway.Secrets.History(c.Context(), c.Session, c.Path, o)
	return c.replyWithPosition(h, err, h.Position, 0, isLocal(o))
}

// shards is GET …/secrets/{key}/shards.
func (c call) shards() error {
	return c.reply(c.Gateway.Secrets.Shards(c.Context(), c.Session, c.Path))
}

// namespaces is GET /v1/ns.
func (c call) namespaces() error {
	o, err := listOptions(c, "below", dsv.ParseNamespace)
	if err != nil {
		return err
	}
	list, err := c.Gateway.Secrets.Namespaces(c.Context(), c.Session, o)
	if err != nil {
		return err
	}
	return c.reply(list, c.Authenticate()) // The token may have expired during the wait for the log.
}

// list is GET …/secrets.
func (c call) list() error {
	o, err := listOptions(c, "prefix", dsv.ParseKey)
	if err != nil {
		return err
	}
	selectors, err := c.listFilters(&o)
	if err != nil {
		return err
	}
	names, err := c.Gateway.Secrets.List(c.Context(), c.Session, c.Path.NS, o, selectors...)
	if o.History {
		c.W.Header().Set("DSV-Level", strconv.FormatUint(uint64(names.Level), 10))
	}
	return c.replyWithPosition(names, err, names.Position, names.Lag, o.Consistency == dsv.Local || o.MinPosition != nil)
}

// isLocal reports whether a read takes the version from this node's own state, which may be stale. The shards of the
// value still come from the holders.
func isLocal(o dsv.ReadOptions) bool { return o.Consistency == dsv.Local || o.MinPosition != nil }

// setVersionHeaders puts a version's metadata into headers, for a response without a JSON body.
func setVersionHeaders(h http.Header, f dsv.Found) {
	h["Etag"] = etag(f.Version)
	h["Dsv-Version"] = []string{strconv.FormatUint(f.Version, 10)}
	setHeader(h, "Dsv-Valid-From", f.ValidFrom.String())
	setHeader(h, "Dsv-Valid-To", f.ValidTo.String())
	setHeader(h, "Dsv-Requested-At", f.RequestedAt.String())
	setHeader(h, "Dsv-Author", f.Author)
	h["Dsv-Padded-Size"] = []string{strconv.Itoa(f.PaddedSize)}
	h["Dsv-State"] = []string{f.State}
	setHeader(h, "Dsv-Expires", f.Expires.String())
	setHeader(h, "Dsv-Due", f.Due.String())
	if f.TTLSeconds != 0 {
		h["Dsv-Ttl-Seconds"] = []string{strconv.FormatInt(f.TTLSeconds, 10)}
	}
	if f.JSON {
		h["Dsv-Json"] = []string{"true"}
	}
	if f.NotFinal {
		h["Dsv-Not-Final"] = []string{"true"}
	}
}
