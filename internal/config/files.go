package config

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// checkOnDisk checks the files that c names. A key that has a fault already gets no second one.
func (c *Config) checkOnDisk(f *Faults) {
	id := checkIdentity(f, "identity", c.Identity, identity.Load)
	if id != nil && c.IdentityMismatch(id.ID()) != "" {
		f.Add("identity.cert", "%s", c.IdentityMismatch(id.ID()))
	}
	if c.APIIdentity != c.Identity {
		checkIdentity(f, "api_identity", c.APIIdentity, identity.LoadPublic)
	}
	checkSecret(f, "keys.log", c.Keys.Log, identity.ReadKeyFile)
	checkSecret(f, "keys.gossip", c.Keys.Gossip, identity.ReadKeyFile)
	checkSecret(f, "keys.member", c.Keys.Member, identity.ReadKeyFile)
	if c.Keys.Custodians != "" {
		if _, err := ReadCustodians(c.Keys.Custodians); err != nil {
			f.Add("keys.people", "%s", err)
		}
	}
	c.Log.Kafka.CheckFiles(f)
	c.Store.checkOnDisk(f)
	info, err := os.Stat(c.Node.DataDir)
	if err == nil && !info.IsDir() {
		f.Add("node.data_dir", "%s is not a folder", c.Node.DataDir)
	}
}

// IdentityMismatch returns "" if id is this node's. Otherwise it returns a message that names id and the identity needed.
func (c *Config) IdentityMismatch(id identity.ID) string {
	if id.Cluster == c.Cluster.Name && id.Role == identity.RoleNode && id.NodeID() == c.Node.ID {
		return ""
	}
	return fmt.Sprintf("is the certificate of %s: use that of node %s of cluster %s", id, c.Node.ID, c.Cluster.Name)
}

// identityLoader is identity.Load or one of its variants.
type identityLoader func(identity.Files) (*identity.Identity, error)

// checkIdentity loads an identity. It returns nil if the files have a fault, or if they are WorkloadAPI.
func checkIdentity(f *Faults, path string, files identity.Files, load identityLoader) *identity.Identity {
	faulty := f.Has(path+".ca") || f.Has(path+".cert") || f.Has(path+".key")
	if faulty || files == identity.WorkloadAPI {
		return nil
	}
	id, err := load(files)
	f.addLines(path, err)
	return id
}

// checkSecret checks that read accepts the file of a key or a password.
func checkSecret(f *Faults, path, file string, read func(string) (dsv.Secret, error)) {
	secret, err := read(file)
	secret.Wipe()
	if err != nil {
		f.Add(path, "%s", strings.TrimPrefix(err.Error(), "identity: "))
	}
}

// ReadCustodians reads and checks a file with the public keys of the key custodians.
func ReadCustodians(path string) (custodian.Group, error) {
	group, err := custodian.ReadGroup(path)
	return group, cmp.Or(err, group.Validate())
}
