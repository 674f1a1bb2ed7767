package vault

import (
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// The settings that a secret and a mount both have.
const (
	maxVersions         = "max_versions"
	casRequired         = "cas_required"
	deleteVersionAfter  = "delete_version_after"
	metadataCASRequired = "metadata_cas_required"
)

func describeLimits(limits dsv.Limits) object {
	return object{
		maxVersions:         limits.MaxVersions,
		casRequired:         limits.CASRequired,
		deleteVersionAfter:  (time.Duration(limits.TTLSeconds) * time.Second).String(),
		metadataCASRequired: false,
	}
}

// limitsChange reads the settings that a body has.
func limitsChange(body *params) dsv.LimitsChange {
	notNegative := func(name string, n int64) *int64 {
		if n < 0 {
			body.refuse(name, fmt.Sprintf("cannot provide negative value '%d'", n))
		}
		return &n
	}
	var change dsv.LimitsChange
	if body.has(maxVersions) {
		change.MaxVersions = notNegative(maxVersions, int64(body.integer(maxVersions)))
	}
	if body.has(casRequired) {
		change.CASRequired = new(body.boolean(casRequired))
	}
	if after := body.get(deleteVersionAfter); after.given() && !after.isNull() {
		change.TTLSeconds = notNegative(deleteVersionAfter, int64(body.duration(deleteVersionAfter)/time.Second))
	}
	if body.boolean(metadataCASRequired) {
		body.refuse(metadataCASRequired, "DSV checks metadata_cas where it is sent, but cannot require it")
	}
	return change
}

// readConfig is GET {mount}/config.
func (c *call) readConfig() error {
	limits, err := c.Gateway.Secrets.Limits(c.Context(), c.Session, c.Path.NS, dsv.ReadOptions{})
	if err != nil {
		return err
	}
	return c.reply(describeLimits(limits.Limits))
}

// writeConfig is POST {mount}/config.
func (c *call) writeConfig() error {
	body, err := c.readParams(maxParams)
	if err != nil {
		return err
	}
	// Other engines have this path too, and their settings must not seem to be stored.
	if names := body.unknown(maxVersions, casRequired, deleteVersionAfter, metadataCASRequired); len(names) > 0 {
		return invalid("%s, which has no setting %q", onlyKV, names[0])
	}
	change := limitsChange(body)
	if body.err != nil {
		return body.err
	}
	if change == (dsv.LimitsChange{}) {
		return c.replyEmpty()
	}
	_, err = c.Gateway.Secrets.SetLimits(c.Context(), c.Session, c.Path.NS, change, gateway.Meta{RequestID: c.ID})
	if err != nil {
		return err
	}
	return c.replyEmpty()
}

// mountRequiresCAS reports whether the namespaces of the request's secret require CAS, if the caller may know.
func (c *call) mountRequiresCAS() bool {
	if !c.Session.Can(gateway.AnyOnNamespace(auth.Read|auth.List, c.Path.NS)) {
		return false
	}
	limits, err := c.inheritedLimits()
	return err == nil && limits.CASRequired
}

// inheritedLimits returns the limits that the request's secret has from its namespaces, as this node knows them.
func (c *call) inheritedLimits() (dsv.Limits, error) {
	limits, err := c.Gateway.Secrets.Limits(c.Context(), c.Session, c.Path.NS, dsv.ReadOptions{Consistency: dsv.Local})
	return limits.Effective, err
}
