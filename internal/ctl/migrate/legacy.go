package migrate

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// The file names and formats in this file are those of release 0.1. They must not follow changes in the current formats.

// Legacy is a running cluster of release 0.1. Its nodes give names, histories and values. They cannot list
// namespaces, so those come from its log, which that release never trims.
type Legacy struct {
	dir   string
	log   commitlog.LegacyLog
	nodes *client.Client
}

type legacyTopology struct {
	Cluster, ID string
	Partitions  int
	Brokers     []string
	BrokerTLS   bool `yaml:"broker_tls"`
	Nodes       []struct {
		Host  string
		Ports struct{ API string }
	}
}

// IsLegacy reports whether release 0.1 wrote a directory.
func IsLegacy(dir string) bool { return config.RefuseOldDirectory(dir) != nil }

// OpenLegacy reads the directory of that release's dsvctl init or dsvnode dev. An empty tokenFile stands for the
// first token of the cluster, and a timeout of 0 for the client's default.
func OpenLegacy(dir, tokenFile string, timeout time.Duration) (*Legacy, error) {
	var t legacyTopology
	d := yamlfile.Decoder{SkipNull: true, SkipUnknown: true}
	if err := d.Read(filepath.Join(dir, "cluster.yaml"), &t); err != nil {
		return nil, fmt.Errorf("name the directory of the old dsvctl init or dsvnode dev, with its cluster.yaml: %w", err)
	}
	timeout = cmp.Or(timeout, client.DefaultTimeout)
	l := &Legacy{dir: dir, log: commitlog.LegacyLog{
		Brokers: t.Brokers, Cluster: t.Cluster, ClusterID: t.ID, Partitions: t.Partitions, Timeout: timeout,
	}}
	cfg := client.Config{
		TokenFile: cmp.Or(tokenFile, filepath.Join(dir, "operator.token")),
		Timeout:   timeout,
	}
	roots, err := legacyRoots(filepath.Join(dir, "ca"))
	if err != nil {
		return nil, err
	}
	cfg.HTTPClient = &http.Client{Transport: legacyTransport{&http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots},
		MaxIdleConnsPerHost: 16,
	}}}
	for _, n := range t.Nodes {
		cfg.Endpoints = append(cfg.Endpoints, net.JoinHostPort(n.Host, n.Ports.API))
	}
	if l.nodes, err = client.New(cfg); err != nil {
		return nil, err
	}
	if t.BrokerTLS {
		if l.log.TLS, err = legacyTLS(filepath.Join(dir, "operator")); err != nil {
			return nil, err
		}
	}
	if l.log.Key, err = identity.ReadKeyFile(filepath.Join(dir, "keys", "log.key")); err != nil {
		return nil, err
	}
	return l, nil
}

// legacyTransport adds the header by which the current client recognizes a node's answer.
// The old nodes lack it, and otherwise answer reads as current nodes do.
type legacyTransport struct{ *http.Transport }

func (t legacyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	isProblem := strings.HasPrefix(resp.Header.Get("Content-Type"), "application/problem+json")
	if isProblem || resp.Header.Get("DSV-Position") != "" {
		resp.Header.Set("DSV-Code", "legacy")
	}
	return resp, nil
}

func legacyRoots(dir string) (*x509.CertPool, error) {
	file := filepath.Join(dir, "ca.crt")
	text, err := textfile.Read(file)
	roots := x509.NewCertPool()
	if err == nil && !roots.AppendCertsFromPEM(text) {
		err = errors.New(file + " has no certificate")
	}
	return roots, err
}

func legacyTLS(dir string) (*tls.Config, error) {
	pair, err1 := tls.LoadX509KeyPair(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
	roots, err2 := legacyRoots(dir)
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{pair}}, cmp.Or(err1, err2)
}

// Close wipes the key of the log.
func (l *Legacy) Close() {
	l.log.Key.Wipe()
	l.nodes.Close()
}

// Names implements Source.
func (l *Legacy) Names(ctx context.Context) (names []string, _ error) {
	const prepareField, namespaceField = 2, 4 // of the messages Record and Prepare
	namespaces := map[dsv.Namespace]bool{}
	err := l.log.Read(ctx, func(record []byte) {
		if ns, err := dsv.ParseNamespace(string(protoField(protoField(record, prepareField), namespaceField))); err == nil {
			namespaces[ns] = true
		}
	})
	if err != nil {
		return nil, l.wrapError(err)
	}
	for ns := range namespaces { // A namespace whose writes were all rejected is empty.
		o := dsv.ListOptions{Deleted: true, Limit: dsv.MaxList}
		for more := true; more; more = o.After != "" {
			page, err := l.nodes.List(ctx, ns, &o)
			if err != nil {
				return nil, l.wrapError(err)
			}
			for _, n := range page.Names {
				names = append(names, ns.String()+":"+n.Key)
			}
			o.After = page.Next
		}
	}
	slices.Sort(names)
	return names, nil
}

// protoField returns a length-delimited field of a protobuf message, or nil.
func protoField(message []byte, wanted protowire.Number) []byte {
	for {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil
		}
		if number == wanted && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):])
			return value
		}
		message = message[size:]
	}
}

// History implements Source.
func (l *Legacy) History(ctx context.Context, name string) (History, error) {
	p, err := legacyPath(name)
	if err != nil {
		return History{}, err
	}
	h, err := l.nodes.History(ctx, p, nil)
	return History{Versions: lists.Map(h.Versions, func(v dsv.Version) Version {
		return Version{ImportedVersion: dsv.ImportedVersion{
			Version:     v.Version,
			Intervals:   v.Intervals,
			Author:      v.Author,
			RequestedAt: v.RequestedAt,
			Destroyed:   v.State == dsv.VersionDestroyed,
		}}
	})}, l.wrapError(err)
}

// Value implements Source.
func (l *Legacy) Value(ctx context.Context, name string, version uint64) (dsv.Secret, error) {
	p, err := legacyPath(name)
	if err != nil {
		return dsv.Secret{}, err
	}
	found, err := l.nodes.Get(ctx, p, &dsv.ReadOptions{Version: version})
	return found.Value, l.wrapError(err)
}

func legacyPath(name string) (dsv.Path, error) {
	ns, key, _ := strings.Cut(name, ":")
	return dsv.ParsePath(ns, key)
}

// wrapError marks an error as the old cluster's. It drops the error's code, whose advice would be about the new cluster.
func (l *Legacy) wrapError(err error) error {
	if err == nil {
		return nil
	}
	kind, advice := dsv.KindOf(err), ""
	switch kind {
	case dsv.KindUnavailable:
		advice = ". It must be running; a development cluster starts with the old dsvnode dev --dir " + l.dir
	case dsv.KindUnauthenticated, dsv.KindDenied:
		kind = dsv.KindDenied
		advice = ". Give --source-token-file with a token that has read, list and history for all its namespaces"
	}
	return dsv.E(kind, dsv.CodeInternal, "the old cluster: "+err.Error()+advice)
}
