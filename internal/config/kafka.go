package config

import (
	"strings"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// Files returns the fields of k that name files for `dsvctl init` to copy: CA, Cert, Key and PasswordFile.
// Any of them may be empty.
func (k *KafkaConfig) Files() []*string {
	return []*string{&k.CA, &k.Cert, &k.Key, &k.PasswordFile}
}

func (k *KafkaConfig) check(f *Faults, tls bool) {
	const topicCharacters = "abcdefghijklmnopqrstuvwxyz0123456789._-"
	if len(k.TopicPrefix) > 100 || strings.Trim(strings.ToLower(k.TopicPrefix), topicCharacters) != "" {
		f.Add("log.kafka.topic_prefix", "%q must be at most 100 of [a-zA-Z0-9._-]", k.TopicPrefix)
	}
	checkDependencies(f, []dependency{
		{"cert", k.Cert, "ca", k.CA},
		{"cert", k.Cert, "key", k.Key},
		{"key", k.Key, "cert", k.Cert},
	})
	k.checkLogin(f)
	for _, name := range k.ManagedSettings {
		oneOf(f, "log.kafka.managed_settings", name, commitlog.SettingNames()...)
	}
	if !tls && (k.CA != "" || k.User != "" || k.Mechanism != "") {
		f.Add("log.tls", "must be true: log.kafka has certificates or a login")
	}
}

// dependency is a key of log.kafka that needs another one.
type dependency struct{ key, value, needed, neededValue string }

func checkDependencies(f *Faults, all []dependency) {
	for _, d := range all {
		if d.value != "" && d.neededValue == "" {
			f.Add("log.kafka."+d.needed, "is missing: log.kafka.%s needs it", d.key)
		}
	}
}

// CheckFiles records under log.kafka what is wrong with the files that k names. It skips a certificate without
// its key and a key without its certificate, which Config.Check reports.
func (k *KafkaConfig) CheckFiles(f *Faults) {
	if k.PasswordFile != "" {
		checkSecret(f, "log.kafka.password_file", k.PasswordFile, identity.ReadPasswordFile)
	}
	paired := (k.Cert == "") == (k.Key == "")
	if k.CA != "" && paired {
		_, err := k.loadIdentity()
		f.addLines("log.kafka", err)
	}
}

// loadIdentity loads the identity for brokers that have a CA of their own.
func (k *KafkaConfig) loadIdentity() (*identity.Identity, error) {
	return identity.LoadExternal(identity.Files{CA: k.CA, Cert: k.Cert, Key: k.Key})
}

// LogClient returns the configuration of a client of the log. The caller adds keys, incarnation and logger.
//
// own is the identity for brokers that trust the cluster's certificates, and nil means plain TCP. If log.kafka
// names a CA, LogClient loads and returns the external identity that replaces own. The caller must watch that
// identity for renewals.
func (c *Config) LogClient(own *identity.Identity) (client commitlog.Config, external *identity.Identity, err error) {
	k := c.Log.Kafka
	client = commitlog.Config{
		Brokers:    c.Log.Brokers,
		Cluster:    k.TopicPrefix + c.Cluster.Name,
		ClusterID:  c.Cluster.ID,
		Partitions: c.Log.Partitions,
		Keep:       c.Log.Keep,
		Login:      k.login(),
		Managed:    k.ManagedSettings,
	}
	presented := own
	if k.CA != "" {
		external, err = k.loadIdentity()
		if err != nil {
			return client, nil, err
		}
		presented = external
	}
	if c.Log.TLS && presented != nil {
		client.TLS = presented.BrokerTLS
	}
	return client, external, nil
}
