package vault

import (
	"cmp"
	"net/http"
	"time"

	"github.com/dsvault/dsv"
)

// systemLease is Vault's default and longest lease time, in seconds.
const systemLease = 32 * 24 * 3600

// defaultLease returns after how many seconds the clients of a mount read an entry again.
func defaultLease(mount dsv.Mount) int64 {
	return cmp.Or(mount.DefaultLeaseSeconds, systemLease)
}

// readKV1 is GET {mount}/*. It reads the last version.
func (c *call) readKV1() error {
	e, err := c.entry(0)
	if err != nil {
		return err
	}
	defer e.Value.Wipe()
	if !e.Readable {
		return errNotFound
	}
	if c.lease, err = c.leaseOf(e.Value.Reveal()); err != nil {
		return err
	}
	return c.sendEnvelope(http.StatusOK, e.Value.Reveal(), null)
}

// leaseOf returns the lease_duration of an entry. As in Vault, that is its field ttl or lease, and nothing expires.
func (c *call) leaseOf(entry []byte) (int64, error) {
	parsed, err := c.parse(entry)
	if err != nil {
		return 0, err
	}
	fields := &params{jsonNode: parsed}
	for _, name := range []string{"ttl", "lease"} {
		if lease := fields.duration(name); lease > 0 {
			return int64(lease / time.Second), nil
		}
	}
	mount, err := c.appliedMount()
	return defaultLease(mount), err
}

// writeKV1 is POST {mount}/*. The body is the entry, and the versions before it stay.
func (c *call) writeKV1() error {
	body, err := c.readParams(c.MaxValue() + maxParams)
	if err != nil {
		return err
	}
	if len(body.members) == 0 {
		return invalid("missing data fields")
	}
	err = c.put(body.jsonNode, nil)
	if err == errCASRequired {
		return invalid("the secret or its namespace requires check-and-set, which KV version 1 does not have")
	}
	return err
}
