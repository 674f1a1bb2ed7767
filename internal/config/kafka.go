package config

import (
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
)

// Files are the paths in k: ca, cert, key and password_file, "" where there is none.
func (k *KafkaConfig) Files() []*string { return []*string{&k.CA, &k.Cert, &k.Key, &k.PasswordFile} }

func (k *KafkaConfig) check(f *Faults, tls bool) {
	if len(k.TopicPrefix) > 100 || strings.Trim(strings.ToLower(k.TopicPrefix), "abcdefghijklmnopqrstuvwxyz0123456789._-") != "" {
		f.Add("log.kafka.topic_prefix", "%q must be at most 100 of [a-zA-Z0-9._-]", k.TopicPrefix)
	}
	for _, x := range []struct{ name, have, needs, value string }{
		{"cert", k.Cert, "ca", k.CA}, {"cert", k.Cert, "key", k.Key}, {"key", k.Key, "cert", k.Cert},
		{"user", k.User, "mechanism", k.Mechanism}, {"user", k.User, "password_file", k.PasswordFile},
		{"mechanism", k.Mechanism, "user", k.User}, {"password_file", k.PasswordFile, "user", k.User},
	} {
		if x.have != "" && x.value == "" {
			f.Add("log.kafka."+x.needs, "is missing: log.kafka.%s needs it", x.name)
		}
	}
	if k.Mechanism != "" {
		oneOf(f, "log.kafka.mechanism", k.Mechanism, commitlog.ScramSHA512, commitlog.ScramSHA256, commitlog.Plain)
	}
	if !tls && (k.CA != "" || k.User != "") {
		f.Add("log.tls", "must be true: log.kafka has certificates or a password")
	}
}

// CheckFiles records under log.kafka what is wrong with the files of k. Of a pair that is not
// complete it says nothing: checkLog does.
func (k *KafkaConfig) CheckFiles(f *Faults) {
	if k.PasswordFile != "" {
		checkSecret(f, "log.kafka.password_file", k.PasswordFile, identity.ReadPasswordFile)
	}
	if k.CA != "" && (k.Cert == "") == (k.Key == "") {
		_, err := k.guest()
		f.addLines("log.kafka", err)
	}
}

func (k *KafkaConfig) guest() (*identity.Identity, error) {
	return identity.LoadGuest(identity.Files{CA: k.CA, Cert: k.Cert, Key: k.Key})
}

// LogClient returns how to reach the log; its keys, the incarnation and the logger are left to
// the caller. own is shown to brokers that trust the cluster's certificates; nil is plain TCP.
// guest is what is shown to others, or nil: Watch it.
func (c *Config) LogClient(own *identity.Identity) (lc commitlog.Config, guest *identity.Identity, err error) {
	k := c.Log.Kafka
	lc = commitlog.Config{Brokers: c.Log.Brokers, Cluster: k.TopicPrefix + c.Cluster.Name, ClusterID: c.Cluster.ID, Partitions: c.Log.Partitions}
	lc.Login = commitlog.Login{Mechanism: k.Mechanism, User: k.User, From: k.PasswordFile, Password: func() (dsv.Secret, error) { return identity.ReadPasswordFile(k.PasswordFile) }}
	if k.CA != "" {
		if guest, err = k.guest(); err != nil {
			return lc, nil, err
		}
		own = guest
	}
	if c.Log.TLS && own != nil {
		lc.TLS = own.BrokerTLS
	}
	return lc, guest, nil
}
