package setup

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// Names of files inside the folders of a cluster's directory.
const (
	TopologyFile   = "cluster.yaml"
	caFile         = "ca.crt"
	certFile       = "tls.crt"
	keyFile        = "tls.key"
	logKeyFile     = "log.key"
	gossipKeyFile  = "gossip.key"
	ConfigFile     = "dsv.yaml"
	keystoreFile   = "keystore.pem"
	custodiansFile = bundle.CustodiansFile
	memberKeyFile  = "member.key"
)

// Layout returns the paths in the directory of a cluster.
type Layout struct{ Dir string }

// Paths of the whole cluster. CACert is the certificate that clients trust, Custodians has the
// custodians' public keys, and CustodianCluster has what a custodian must know of the cluster.
func (l Layout) Topology() string  { return filepath.Join(l.Dir, TopologyFile) }
func (l Layout) CA() string        { return filepath.Join(l.Dir, "ca") }
func (l Layout) CACert() string    { return filepath.Join(l.Dir, "ca", caFile) }
func (l Layout) LogKey() string    { return filepath.Join(l.Dir, "keys", logKeyFile) }
func (l Layout) GossipKey() string { return filepath.Join(l.Dir, "keys", gossipKeyFile) }
func (l Layout) OperatorKey(i int) string {
	return filepath.Join(l.Dir, fmt.Sprintf("operator-%d.key", i))
}
func (l Layout) AdminToken() string       { return filepath.Join(l.Dir, "admin.token") }
func (l Layout) Token() string            { return filepath.Join(l.Dir, "token") }
func (l Layout) Custodians() string       { return filepath.Join(l.Dir, "people", custodiansFile) }
func (l Layout) CustodianCluster() string { return filepath.Join(l.Dir, "people", "cluster.yaml") }

// The files in which the directory keeps its own state: see the package's comment.
func (l Layout) KnownConfigs() string   { return filepath.Join(l.Dir, "log.config") }
func (l Layout) UsedGeneration() string { return filepath.Join(l.Dir, "log.number") }
func (l Layout) RestoreNotes() string   { return filepath.Join(l.Dir, "restored") }
func (l Layout) sentSettings() string   { return filepath.Join(l.Dir, "bundles.sums") }
func (l Layout) progress() string       { return filepath.Join(l.Dir, "log.progress") }

// Folders of the processes and of the operator, a node's configuration file and own key, and a
// custodian's private key.
func (l Layout) Node(id dsv.NodeID) string       { return filepath.Join(l.Dir, "nodes", string(id)) }
func (l Layout) NodeConfig(id dsv.NodeID) string { return filepath.Join(l.Node(id), ConfigFile) }
func (l Layout) MemberKey(id dsv.NodeID) string  { return filepath.Join(l.Node(id), memberKeyFile) }
func (l Layout) Keeper(id dsv.NodeID) string     { return filepath.Join(l.Dir, "keepers", string(id)) }
func (l Layout) Broker() string                  { return filepath.Join(l.Dir, "broker") }
func (l Layout) Operator() string                { return filepath.Join(l.Dir, "operator") }
func (l Layout) CustodianKey(name string) string { return filepath.Join(l.Dir, "people", name+".key") }

// Identity returns the files of the certificate and key in one of these folders.
func Identity(dir string) identity.Files {
	return identity.Files{CA: filepath.Join(dir, caFile), Cert: filepath.Join(dir, certFile), Key: filepath.Join(dir, keyFile)}
}

const bundleExt = ".tar"

// Bundles is the folder of the bundles.
func (l Layout) Bundles() string { return filepath.Join(l.Dir, "bundles") }

// Bundle is the bundle of a machine. The zone of an IPv6 address may have any character, so the name is escaped.
func (l Layout) Bundle(host string) string {
	return filepath.Join(l.Bundles(), url.PathEscape(strings.ToLower(host))+bundleExt)
}

// BackupCredentials is the file with the variables for S3 that the backup job of a node gets.
func (l Layout) BackupCredentials(id dsv.NodeID) string {
	return filepath.Join(l.Dir, "backups", string(id)+".env")
}

// RestoredNodes is CustodianCluster with only the nodes that begin with a backup.
func (l Layout) RestoredNodes() string { return filepath.Join(l.Dir, "people", "restored.yaml") }

// UnsealLine returns the command with which each old custodian unseals the nodes of a restore.
func (l Layout) UnsealLine() string {
	return "dsvctl unseal KEY_FILE --cluster " + ShellWord(l.RestoredNodes())
}
