// Package legacy reads the secrets of a cluster of release 0.1, for dsvctl secret import --history. Its file names and
// formats are those of that release, and must not follow changes in the current ones.
package legacy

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
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// Source is a running cluster of release 0.1. Its nodes give names, histories and values. They cannot list
// namespaces, so those come from its log, which that release never trims.
type Source struct {
	dir   string
	log   oldLog
	nodes *client.Client
}

type topology struct {
	Cluster, ID string
	Partitions  int
	Brokers     []string
	BrokerTLS   bool `yaml:"broker_tls"`
	Nodes       []struct {
		Host  string
		Ports struct{ API string }
	}
}

// IsDirectory reports whether release 0.1 wrote a directory.
func IsDirectory(dir string) bool { return config.RefuseOldDirectory(dir) != nil }

// Open reads the directory of that release's dsvctl init or dsvnode dev. An empty tokenFile stands for the
// first token of the cluster, and a timeout of 0 for the client's default.
func Open(dir, tokenFile string, timeout time.Duration) (*Source, error) {
	var t topology
	d := yamlfile.Decoder{SkipNull: true, SkipUnknown: true}
	if err := d.Read(filepath.Join(dir, "cluster.yaml"), &t); err != nil {
		return nil, fmt.Errorf("name the directory of the old dsvctl init or dsvnode dev, with its cluster.yaml: %w", err)
	}
	timeout = cmp.Or(timeout, client.DefaultTimeout)
	s := &Source{dir: dir, log: oldLog{
		Brokers: t.Brokers, Cluster: t.Cluster, ClusterID: t.ID, Partitions: t.Partitions, Timeout: timeout,
	}}
	cfg := client.Config{
		TokenFile: cmp.Or(tokenFile, filepath.Join(dir, "operator.token")),
		Timeout:   timeout,
	}
	roots, err := readRoots(filepath.Join(dir, "ca"))
	if err != nil {
		return nil, err
	}
	cfg.HTTPClient = &http.Client{Transport: transport{&http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots},
		MaxIdleConnsPerHost: 16,
	}}}
	for _, n := range t.Nodes {
		cfg.Endpoints = append(cfg.Endpoints, net.JoinHostPort(n.Host, n.Ports.API))
	}
	if s.nodes, err = client.New(cfg); err != nil {
		return nil, err
	}
	if t.BrokerTLS {
		if s.log.TLS, err = readTLS(filepath.Join(dir, "operator")); err != nil {
			return nil, err
		}
	}
	if s.log.Key, err = identity.ReadKeyFile(filepath.Join(dir, "keys", "log.key")); err != nil {
		return nil, err
	}
	return s, nil
}

// transport adds the header by which the current client recognizes a node's answer.
// The old nodes lack it, and otherwise answer reads as current nodes do.
type transport struct{ *http.Transport }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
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

func readRoots(dir string) (*x509.CertPool, error) {
	file := filepath.Join(dir, "ca.crt")
	text, err := textfile.Read(file)
	roots := x509.NewCertPool()
	if err == nil && !roots.AppendCertsFromPEM(text) {
		err = errors.New(file + " has no certificate")
	}
	return roots, err
}

func readTLS(dir string) (*tls.Config, error) {
	pair, err1 := tls.LoadX509KeyPair(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
	roots, err2 := readRoots(dir)
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{pair}}, cmp.Or(err1, err2)
}

// Close wipes the key of the log.
func (s *Source) Close() {
	s.log.Key.Wipe()
	s.nodes.Close()
}

// Names implements migrate.Source.
func (s *Source) Names(ctx context.Context) (names []string, _ error) {
	const prepareField, namespaceField = 2, 4 // of the messages Record and Prepare
	namespaces := map[dsv.Namespace]bool{}
	err := s.log.Read(ctx, func(record []byte) {
		if ns, err := dsv.ParseNamespace(string(protoField(protoField(record, prepareField), namespaceField))); err == nil {
			namespaces[ns] = true
		}
	})
	if err != nil {
		return nil, s.wrapError(err)
	}
	for ns := range namespaces { // A namespace whose writes were all rejected is empty.
		o := dsv.ListOptions{Deleted: true, Limit: dsv.MaxList}
		for more := true; more; more = o.After != "" {
			page, err := s.nodes.List(ctx, ns, &o)
			if err != nil {
				return nil, s.wrapError(err)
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

// History implements migrate.Source.
func (s *Source) History(ctx context.Context, name string) (migrate.History, error) {
	p, err := parsePath(name)
	if err != nil {
		return migrate.History{}, err
	}
	h, err := s.nodes.History(ctx, p, nil)
	return migrate.History{Versions: lists.Map(h.Versions, func(v dsv.Version) migrate.Version {
		return migrate.Version{ImportedVersion: dsv.ImportedVersion{
			Version:     v.Version,
			Intervals:   v.Intervals,
			Author:      v.Author,
			RequestedAt: v.RequestedAt,
			Destroyed:   v.State == dsv.VersionDestroyed,
		}}
	})}, s.wrapError(err)
}

// Value implements migrate.Source.
func (s *Source) Value(ctx context.Context, name string, version uint64) (dsv.Secret, error) {
	p, err := parsePath(name)
	if err != nil {
		return dsv.Secret{}, err
	}
	found, err := s.nodes.Get(ctx, p, &dsv.ReadOptions{Version: version})
	return found.Value, s.wrapError(err)
}

func parsePath(name string) (dsv.Path, error) {
	ns, key, _ := strings.Cut(name, ":")
	return dsv.ParsePath(ns, key)
}

// wrapError marks an error as the old cluster's. It drops the error's code, whose advice would be about the new cluster.
func (s *Source) wrapError(err error) error {
	if err == nil {
		return nil
	}
	kind, advice := dsv.KindOf(err), ""
	switch kind {
	case dsv.KindUnavailable:
		advice = ". It must be running; a development cluster starts with the old dsvnode dev --dir " + s.dir
	case dsv.KindUnauthenticated, dsv.KindDenied:
		kind = dsv.KindDenied
		advice = ". Give --source-token-file with a token that has read, list and history for all its namespaces"
	}
	return dsv.E(kind, dsv.CodeInternal, "the old cluster: "+err.Error()+advice)
}
