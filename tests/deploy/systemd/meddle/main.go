// Command meddle changes Kafka as a careless administrator would, with the operator's certificate.
//
//	meddle DIR
//
// It takes the right to write from the nodes, denies it as well, and gives all topics a retention.
package main

import (
	"context"
	"crypto/tls"
	"log"
	"net"
	"os"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: meddle DIR")
	}
	ctx := context.Background()
	operator := crypt.Must(setup.View(os.Args[1])).OperatorConfig()
	cfg, _, err := operator.LogClient(crypt.Must(identity.Load(operator.Identity)))
	if err != nil {
		log.Fatal(err)
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address)
		return (&tls.Dialer{Config: cfg.TLS(host)}).DialContext(ctx, network, address)
	}
	adm := crypt.Must(kadm.NewOptClient(kgo.SeedBrokers(cfg.Brokers...), kgo.Dialer(dial)))
	defer adm.Close()

	writing := func() *kadm.ACLBuilder {
		return kadm.NewACLs().Topics(cfg.Cluster + ".").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpWrite)
	}
	crypt.Must(adm.DeleteACLs(ctx, writing().Allow("User:node").AllowHosts()))
	crypt.Must(adm.CreateACLs(ctx, writing().Deny("User:node")))
	topics := crypt.Must(adm.ListTopics(ctx)).Names()
	crypt.Must(adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("86400000")}}, topics...))
}
