package setup

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

const brokerProperties = `# Apache Kafka for the DSV cluster %[1]s alone: see docs/install/small-cluster.md.
process.roles=broker,controller
node.id=%[2]d
controller.quorum.voters=%[3]s
listeners=LOG://:%[4]d,CONTROLLER://:%[5]d
advertised.listeners=LOG://%[6]s
listener.security.protocol.map=LOG:SSL,CONTROLLER:SSL
inter.broker.listener.name=LOG
controller.listener.names=CONTROLLER
ssl.keystore.type=PEM
ssl.keystore.location=%[7]s/keystore.pem
ssl.truststore.type=PEM
ssl.truststore.location=%[7]s/ca.crt
ssl.client.auth=required
auto.create.topics.enable=false
log.dirs=%[8]s
` + bundle.FailoverSettings + `# Without ACLs, any certificate of the cluster could delete the log, even that of a keeper.
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
ssl.principal.mapping.rules=RULE:^CN=[^,]+,OU=([a-z]+),O=DSV$/$1/
super.users=User:broker;User:operator
# This lets Kafka's tools take this file as --command-config.
security.protocol=SSL
`

// brokerSettings returns the server.properties of the broker at index i of log.brokers. Each broker is a controller
// too, on the port below its own.
func (t *Topology) brokerSettings(i int) []byte {
	var voters []string
	for j, address := range t.Log.Brokers {
		voters = append(voters, fmt.Sprintf("%d@%s", j+1, join(hostOf(address), int(portOf(address))-1)))
	}
	own := t.Log.Brokers[i]
	return fmt.Appendf(nil, brokerProperties, t.Cluster.Name, i+1, strings.Join(voters, ","),
		portOf(own), portOf(own)-1, own, bundle.BrokerFolder, bundle.BrokerDataDir)
}

// kafkaID derives the id of the brokers' cluster, so that all their bundles have the same.
func (t *Topology) kafkaID() string {
	id := crypt.Sum([]byte("kafka " + t.Cluster.ID))[:16]
	id[0] &= 0x7f // Kafka's tools would take a leading hyphen for a flag.
	return base64.RawURLEncoding.EncodeToString(id)
}
