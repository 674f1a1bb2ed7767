package identity

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestABrokerDoesNotPassForTheNodeOnItsHost(t *testing.T) {
	present := mustCA(t, domain)
	template := *present.cert // It has no ExtraExtensions, like a CA from before 0.7.
	older := &CA{cert: crypt.Must(certify(&template, present.key, nil)), key: present.key}
	for ca, wantPass := range map[*CA]bool{present: false, older: true} {
		node, broker := mustIdentity(t, ca, RoleNode, "n1", "vault1"), mustIdentity(t, ca, RoleBroker, "broker", "vault1", "vault2")
		shown := broker.source.current.Load().cert.Leaf
		accepts := func(caFile []byte) bool {
			o := x509.VerifyOptions{DNSName: "vault1", Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
			o.Roots.AppendCertsFromPEM(caFile)
			o.Intermediates.AppendCertsFromPEM(WithBrokerCAs(ca.PEM()))
			_, err := shown.Verify(o)
			return err == nil
		}
		if accepts(ca.PEM()) != wantPass {
			t.Errorf("a client accepts the broker: %t", !wantPass)
		}
		if !accepts(WithBrokerCAs(ca.PEM())) {
			t.Error("Kafka would refuse the other brokers")
		}
		if err := node.BrokerTLS("vault1").VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{shown}}); err != nil {
			t.Error(err)
		}
		if node.BrokerPassesAs(node) != wantPass {
			t.Errorf("the node reports the broker: %t", !wantPass)
		}
		if node.BrokerPassesAs(mustIdentity(t, ca, RoleNode, "n1", "vault.example.com")) {
			t.Error("the node reports a broker that has none of its names")
		}
	}
}

func TestTheBrokersCAIsNotCounted(t *testing.T) {
	ca := mustCA(t, domain)
	cert, key, err := ca.Issue(RoleNode, "n1", nil, time.Hour)
	plain := crypt.Must(FromPEM(ca.PEM(), crypt.Must(cert, err), key))
	full := crypt.Must(FromPEM(WithBrokerCAs(ca.PEM()), cert, key))
	if plain.TrustedCAs() != full.TrustedCAs() {
		t.Errorf("%q differs from %q", full.TrustedCAs(), plain.TrustedCAs())
	}
}
