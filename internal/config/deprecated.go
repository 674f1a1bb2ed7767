package config

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// acceptDeprecated checks the settings of release 0.1 that the decoded text has, and adds a warning for each.
// A setting that contradicts its replacement is a fault. It runs before check, because it may adjust a value.
func (c *Config) acceptDeprecated(f *Faults) {
	self := c.Self()
	c.acceptAdvertise(f, "api", c.API.Advertise, self.API)
	c.acceptAdvertise(f, "peer", c.Peer.Advertise, self.Peer)
	c.acceptAdvertise(f, "gossip", c.Gossip.Advertise, self.Gossip)
	if f.Given("gossip.join") {
		c.acceptJoin(f)
	}
	if f.Given("repair.deadline") {
		between(f, "repair.deadline", c.Repair.Deadline, 0, maxRequestTimeout)
		c.warn("repair.deadline is deprecated. It still sets how long a read waits for a repair; the default is 50ms")
	}
	if f.Given("repair.scan_rate") {
		c.warn("repair.scan_rate is deprecated and has no effect: repair adapts its pace to the other nodes. Remove it")
	}
	// Release 0.1 needed room for only one batch.
	staged := c.Limits.StagedBytes
	if staged >= dsv.MaxBatchBytes && staged < minStagedBytes {
		c.Limits.StagedBytes = minStagedBytes
		c.warn("limits.staged_bytes is %s, but the node uses %s, the room for two batches. Raise it to at least that",
			staged, minStagedBytes)
	}
}

// acceptAdvertise handles the key advertise of a block. row is the same address in this node's row in members.
func (c *Config) acceptAdvertise(f *Faults, block, address, row string) {
	path := block + ".advertise"
	if !f.Given(path) {
		return
	}
	replacement := fmt.Sprintf("members[%d].%s", IndexOf(c.Members, c.Node.ID), block)
	// An empty address means the row's, and an empty row is a fault of its own.
	if address != "" && row != "" && address != row {
		f.Add(path, "%q contradicts %s (%q), which replaces this key: put the address there, and remove %s",
			address, replacement, row, path)
		return
	}
	c.warn("%s is deprecated: the node advertises %s. Remove the key", path, replacement)
}

// acceptJoin handles gossip.join. A node joins at every member, so only other addresses have lost their effect.
func (c *Config) acceptJoin(f *Faults) {
	c.warn("gossip.join is deprecated: the node joins at the gossip address of every row in members. Remove the key")
	for i, address := range c.Gossip.Join {
		if slices.ContainsFunc(c.Members, func(m Member) bool { return m.Gossip == address }) {
			continue
		}
		path := fmt.Sprintf("gossip.join[%d]", i)
		checkDial(f, path, address, nil)
		c.warn("%s has no effect: %q is not the gossip address of a row in members", path, address)
	}
}

func (c *Config) warn(format string, a ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, a...))
}

// identityFromEnv applies DSV_CERT, DSV_KEY and DSV_CA, which release 0.1 read as the defaults of the flags
// --cert, --key and --ca of a keeper or broker. It returns files with these changes, and a warning if there is one.
//
// DSV_CA counts only beside one of the other two. Alone, it is meant for dsvctl, and may name the CA of the HTTP API.
func identityFromEnv(files identity.Files) (identity.Files, []string) {
	cert := os.Getenv("DSV_CERT")
	key := os.Getenv("DSV_KEY")
	if cert == "" && key == "" {
		return files, nil
	}
	if files == WorkloadAPI {
		return files, []string{"DSV_CERT and DSV_KEY have no effect while " + identity.SocketVar + " is set. Unset them"}
	}
	files.CA = cmp.Or(os.Getenv("DSV_CA"), files.CA)
	files.Cert = cmp.Or(cert, files.Cert)
	files.Key = cmp.Or(key, files.Key)
	return files, []string{"DSV_CERT and DSV_KEY are deprecated, as is DSV_CA beside them. Use --cert, --key and --ca"}
}
