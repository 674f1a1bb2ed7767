package watchdog

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// Broker is what the folder of an installed broker says about Kafka.
type Broker struct {
	ID        int32
	Addresses []string // of all brokers, in the order of their ids, which begin at 1
	identity  *identity.Identity
}

// LoadBroker reads the folder that dsvctl install has given a broker.
func LoadBroker(folder string) (*Broker, error) {
	file := filepath.Join(folder, "server.properties")
	settings, err := readProperties(file)
	if err != nil {
		return nil, err
	}
	b := &Broker{}
	for i, voter := range strings.Split(settings["controller.quorum.voters"], ",") {
		id, controller, _ := strings.Cut(strings.TrimSpace(voter), "@")
		host, portText, _ := net.SplitHostPort(controller)
		port, err := strconv.Atoi(portText)
		if err != nil || id != strconv.Itoa(i+1) {
			return nil, dsv.Invalid(file, "controller.quorum.voters must be 1@HOST:PORT,2@HOST:PORT and so on")
		}
		// Each broker listens on the port above that of its controller.
		b.Addresses = append(b.Addresses, net.JoinHostPort(host, strconv.Itoa(port+1)))
		if id == settings["node.id"] {
			b.ID = int32(i + 1)
		}
	}
	if b.ID == 0 {
		return nil, dsv.Invalid(file, fmt.Sprintf("node.id %q is none of the voters", settings["node.id"]))
	}
	b.identity, err = identity.Load(identity.Files{
		CA:   filepath.Join(folder, "ca.crt"),
		Cert: filepath.Join(folder, "tls.crt"),
		Key:  filepath.Join(folder, "tls.key"),
	})
	return b, err
}

// Admin reaches Kafka with the broker's certificate. The caller closes the result.
func (b *Broker) Admin() (*commitlog.Admin, error) {
	return commitlog.NewAdmin(commitlog.Config{
		Brokers: b.Addresses,
		TLS:     b.identity.BrokerTLS,
		Cluster: b.identity.ID().Cluster,
	})
}

func (b *Broker) ids() []int32 {
	var ids []int32
	for i := range b.Addresses {
		ids = append(ids, int32(i+1))
	}
	return ids
}

// readProperties reads lines of the form NAME=VALUE, as dsvctl and Kafka write them. The last of a name counts.
func readProperties(file string) (map[string]string, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	properties := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, "=")
		properties[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return properties, nil
}
