package config

import (
	"strings"
	"testing"
)

func TestStoreFaults(t *testing.T) {
	const postgres = "driver: postgres, database: d, user: u, "
	const etcd = "driver: etcd, addresses: ['a:1', 'b:1'], "
	for text, want := range map[string]string{
		"":                                     "",
		"driver: sqlite":                       "",
		etcd + "plaintext: true":               "",
		postgres + "addresses: ['a:1'], ca: c": "",

		"driver: postgresql":                          "store.driver",
		"addresses: ['a:1']":                          "store.driver",
		postgres + "ca: c":                            "store.addresses",
		postgres + "ca: c, addresses: ['a']":          "store.addresses[0]",
		postgres + "ca: c, addresses: ['a:1', 'b:1']": "store.addresses",
		"driver: mysql, addresses: ['a:1'], ca: c":    "store.database",
		etcd + "cert: c, key: k":                      "store.ca",
		etcd + "ca: c, cert: c":                       "store.key",
		etcd + "ca: c, plaintext: true":               "store.plaintext",
		etcd + "ca: c, verify: ca":                    "",
		etcd + "ca: c, verify: none":                  "store.verify",
		etcd + "plaintext: true, verify: ca":          "store.verify",
		etcd + "ca: c, user: u":                       "store.password_file",
		etcd + "ca: c, database: d":                   "store.database",
		etcd + "ca: c, namespace: 'a`; DROP'":         "store.namespace",

		etcd + "ca: c, namespace: " + strings.Repeat("n", 64): "store.namespace",
	} {
		c := Config{Cluster: ClusterConfig{Name: "eu-west"}, Node: SelfConfig{ID: "n-1"}}
		f := &Faults{}
		f.DecodeYAML([]byte("store: {"+text+"}"), &c)
		c.checkStore(f)
		err := f.Err("config", "")
		if (err == nil) != (want == "") || err != nil && !f.Has(want) {
			t.Errorf("%s: %v, want a fault in %q", text, err, want)
		}
	}
}
