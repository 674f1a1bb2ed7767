// Package bundle is the format in which a machine gets its files: a tar archive with a manifest, and one folder for
// each process of the machine. A bundle has private keys, and is not encrypted.
package bundle

import (
	"errors"
	"fmt"
	"path"
	"regexp"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// Role is a kind of process, and the name of its folder in a bundle.
type Role string

// The roles.
const (
	Broker Role = "broker"
	Keeper Role = "keeper"
	Node   Role = "node"
)

// Roles lists all roles, in the order in which their processes start.
var Roles = []Role{Broker, Keeper, Node}

// The files whose meaning an installation knows.
const (
	CAFile         = "ca.crt"
	CertFile       = "tls.crt"
	KeyFile        = "tls.key"
	KeystoreFile   = "keystore.pem"
	ConfigFile     = "dsv.yaml"
	PropertiesFile = "server.properties"
)

// Where a broker has its files and its data. Its settings name both.
const (
	BrokerFolder  = "/etc/kafka-dsv"
	BrokerDataDir = "/var/lib/kafka"
)

// IsCertificate reports whether a file changes when certificates are renewed or get another CA.
func IsCertificate(name string) bool {
	return name == CAFile || name == CertFile || name == KeyFile || name == KeystoreFile
}

// Bundle is all that one machine gets.
type Bundle struct {
	Manifest
	Folders map[Role]Folder
}

// Folder has the content of each file by its name.
type Folder map[string][]byte

// Manifest has what the files do not tell.
type Manifest struct {
	Format int    `yaml:"format"` // Encode sets it.
	Host   string `yaml:"host"`
	// Renewal marks a bundle with certificates alone, for processes that are installed already.
	Renewal bool `yaml:"renewal,omitempty"`
	// Hold says why the node must not start yet. It is empty if the node may.
	Hold string `yaml:"hold,omitempty"`
	// DataDir is the node's data directory, unless it is that of the systemd unit.
	DataDir string `yaml:"data_dir,omitempty"`
	// KeeperPort is the port of the keeper, if there is one.
	KeeperPort uint16 `yaml:"keeper_port,omitempty"`
	// KafkaID is the id with which all brokers format their storage.
	KafkaID string `yaml:"kafka_id,omitempty"`
	// WatchedNodes has the peer address of each node by its id, for the watchdog of the machine's broker.
	WatchedNodes map[string]string `yaml:"watched_nodes,omitempty"`
	// BackupJob is the job that backs up the machine's node, or nil. It is no folder of the archive, since release 0.5
	// refuses unknown folders and skips unknown keys.
	BackupJob *BackupJob `yaml:"backup_job,omitempty"`
	// Earlier has the SettingsSums of the machine's earlier bundles from the same directory.
	Earlier []string `yaml:"earlier,omitempty"`
	// EarlierAuthorities has the certificates of the CAs that the directory has had before, in PEM form.
	EarlierAuthorities string `yaml:"earlier_authorities,omitempty"`
	// Peers has the addresses of the other machines' processes, with which the node must still connect after a change of the CAs.
	Peers []string `yaml:"peers,omitempty"`
}

// ValidName reports whether a bundle can have a file of this name.
func ValidName(name string) bool { return nameForm().MatchString(name) }

var (
	nameForm = lazy.Regexp(`^\w[\w.@+-]{0,79}$`)

	// watchedNodeForm admits nothing that has a meaning in a systemd unit.
	watchedNodeForm = lazy.Regexp(`^[a-z0-9-]+=[\w.:\[\]-]+:\d+$`)

	// plainPath matches the paths that a systemd unit takes without quotes.
	plainPath = regexp.MustCompile(`^(/[\w.@+-]+)+$`).MatchString
)

// Check reports what keeps b from being installed anywhere.
func (b *Bundle) Check() error {
	switch {
	case len(b.Folders) == 0:
		return fmt.Errorf("it has none of the folders %v", Roles)
	case b.DataDir != "" && (!plainPath(b.DataDir) || path.Clean(b.DataDir) != b.DataDir):
		return fmt.Errorf("data_dir %q must be an absolute path of letters, digits and . _ @ + -", b.DataDir)
	case b.Folders[Keeper] != nil && b.KeeperPort == 0:
		return fmt.Errorf("%s lacks keeper_port", manifestFile)
	case b.BackupJob != nil && b.Folders[Node] == nil:
		return errors.New("it has a backup job, but no node")
	}
	for id, address := range b.WatchedNodes {
		if !watchedNodeForm().MatchString(id + "=" + address) {
			return fmt.Errorf("watched_nodes has %q with %q, which are no id and address of a node", id, address)
		}
	}
	if err := b.BackupJob.check(); err != nil {
		return err
	}
	for _, role := range Roles {
		if err := b.checkFolder(role); err != nil {
			return err
		}
	}
	return nil
}

func (b *Bundle) checkFolder(role Role) error {
	folder := b.Folders[role]
	if folder == nil {
		return nil
	}
	needed := []string{CAFile, CertFile, KeyFile}
	if role == Node && !b.Renewal {
		needed = append(needed, ConfigFile)
	}
	for _, name := range needed {
		if len(folder[name]) == 0 {
			return fmt.Errorf("the folder of the %s lacks %s", role, name)
		}
	}
	for name := range folder {
		if b.Renewal && !IsCertificate(name) {
			return fmt.Errorf("%s/%s does not belong in a renewal", role, name)
		}
	}
	return nil
}

// Wipe overwrites all files in memory.
func (b *Bundle) Wipe() {
	for _, folder := range b.Folders {
		for _, content := range folder {
			clear(content)
		}
	}
}

// FailoverSettings are the lines of a PropertiesFile that those of release 0.4 lack.
const FailoverSettings = `# Writes wait until Kafka gives up on a broker that has failed. With its defaults, that takes up to 45 seconds.
controller.quorum.election.timeout.ms=500
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=3000
replica.lag.time.max.ms=3000
`
