package vault

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// listNames is LIST and SCAN {mount}/metadata/*, and {mount}/* in version 1.
func (c *call) listNames() error {
	names, err := c.listing()
	if err != nil {
		return err
	}
	return c.replyListing(names, object{"keys": names})
}

// listDetails is LIST and SCAN {mount}/detailed-metadata/*. A name has details if the caller may see its history.
func (c *call) listDetails() error {
	names, err := c.listing()
	if err != nil {
		return err
	}
	details := object{}
	for _, name := range names {
		details[name] = object{}
		if strings.HasSuffix(name, "/") {
			continue
		}
		path, err := secretAt(dsv.Unescape(c.Path.NS.String()) + "/" + name)
		if err != nil {
			return err
		}
		if !c.Session.Can(gateway.OnSecret(auth.History, path)) {
			continue
		}
		metadata, err := c.metadataOf(path)
		if err == nil {
			details[name] = metadata
		} else if !isAbsent(err) { // It may have been purged since the list.
			return err
		}
	}
	return c.replyListing(names, object{"keys": names, "key_info": details})
}

// replyListing answers with data. As in OpenBao, an empty list is a 404, and an empty scan an empty object.
func (c *call) replyListing(names []string, data object) error {
	switch {
	case len(names) > 0:
		return c.reply(data)
	case c.Route.Method == scan:
		return c.reply(object{})
	}
	return errNotFound
}

// listing returns the page of names that the request asks for.
func (c *call) listing() ([]string, error) {
	query := c.query()
	p := page{after: query.text("after"), limit: max(query.integer("limit"), 0)}
	if query.err != nil {
		return nil, query.err
	}
	t := &tree{call: c}
	walk := t.list
	if c.Route.Method == scan {
		walk = t.scan
	}
	names, err := walk(c.Path.NS, p)
	if err != nil {
		return nil, err
	}
	return names, c.Authenticate() // The token may have expired during the wait for the log.
}
