package membership

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

const (
	// proofTimeout bounds the request to one address.
	proofTimeout = 5 * time.Second
	// maxChainBytes bounds the answer.
	maxChainBytes = 64 << 20
)

// ProveMember returns nil if the peer at host:port has the key that a CONFIG names for a member. scope identifies that
// CONFIG, and must come from a node that the caller trusts.
func ProveMember(ctx context.Context, scope dsv.SettingScope, member dsv.NodeID, address string) error {
	key, cluster, err := queryPeer(ctx, address)
	if err != nil {
		detail := fmt.Sprintf("no token was sent to %s, since it could not be verified as %s", address, member)
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: client.CodeUnreachable, Detail: detail, Err: err}
	}
	conf, err := meta.ReadChainAsClient(cluster.Configs, scope.Cluster)
	if err != nil || conf.ID() != scope.Config || !bytes.Equal(key, conf.KeyOf(member)) {
		return dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("no token was sent to %s, since it could not prove that it has the "+
			"current member key of %s. Unless a node is lagging, see docs/runbooks/node-down.md#the-member-key-does-not-match", address, member))
	}
	return nil
}

// Members returns the members of the CONFIG that scope identifies, and its k. It takes that CONFIG from the first of
// the endpoints that has it. Only the names are proven: the addresses are as that endpoint tells them.
func Members(ctx context.Context, scope dsv.SettingScope, endpoints []string) (members []dsv.MemberStatus, k int, _ error) {
	for _, endpoint := range endpoints {
		_, cluster, err := queryPeer(ctx, strings.TrimSuffix(strings.TrimPrefix(endpoint, "https://"), "/"))
		if err != nil {
			continue
		}
		conf, err := meta.ReadChainAsClient(cluster.Configs, scope.Cluster)
		if err != nil || conf.ID() != scope.Config {
			continue
		}
		withAddress := func(m dsv.NodeID) dsv.MemberStatus { return dsv.MemberStatus{Node: m, Addr: cluster.Addresses[m]} }
		return lists.Map(conf.Members, withAddress), conf.Q.K, nil
	}
	return nil, 0, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "none of the addresses reports the cluster's current members")
}

// FirstClient returns a client with the directory's first token, which asks no node twice. It has those of Endpoints
// that prove the member key which this directory has for them. The caller closes it.
func FirstClient(ctx context.Context, d *setup.Directory) (*client.Client, error) {
	return ProvenClient(ctx, d, d.UncompromisedMembers(), d.Layout().Token())
}

// ProvenClient is FirstClient for some of the members, and for the token in a file.
func ProvenClient(ctx context.Context, d *setup.Directory, members []config.Member, tokenFile string) (*client.Client, error) {
	configs, known, err := d.KnownConfigs()
	if err != nil {
		return nil, err
	}
	proven := make([]bool, len(members))
	lists.Parallel(members, func(i int, m config.Member) {
		key, _, _ := queryPeer(ctx, m.API) // A sealed node proves its key too, and then tells nothing.
		proven[i] = key != nil && bytes.Equal(key, d.KeyOfMember(m.ID, configs, known))
	})
	var endpoints []string
	for i, m := range members {
		if proven[i] {
			endpoints = append(endpoints, "https://"+m.API)
		}
	}
	if len(endpoints) == 0 {
		return nil, dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "no node answers with the member key that "+d.Dir+" has for it")
	}
	return client.New(client.Config{Endpoints: endpoints, CAFile: d.Layout().CACert(), TokenFile: tokenFile, Once: true})
}

// AskConfigs returns the member key that the peer at an address has proved, and the CONFIGs that it claims, unverified.
// It needs neither a token nor a valid certificate. A sealed node only proves its key.
func AskConfigs(ctx context.Context, address string) (key []byte, configs [][]byte, _ error) {
	key, cluster, err := queryPeer(ctx, address)
	return key, cluster.Configs, err
}

// queryPeer returns the key that the peer at an address has proved, and what it tells anybody. The key may come with an
// error.
func queryPeer(ctx context.Context, address string) (key []byte, cluster e2e.Cluster, _ error) {
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+e2e.PathConfig, nil)
	if err != nil {
		return nil, cluster, err
	}
	nobody := ed25519.NewKeyFromSeed(identity.NewKey().Reveal())
	transport := &http.Transport{TLSClientConfig: e2e.ClientTLS(nobody), DisableKeepAlives: true, Proxy: http.ProxyFromEnvironment}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, cluster, err
	}
	defer resp.Body.Close()
	key = e2e.PeerKey(resp.TLS)
	if resp.StatusCode != http.StatusOK {
		return key, cluster, fmt.Errorf("it answers %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxChainBytes))
	if err != nil {
		return key, cluster, err
	}
	parts, err := e2e.Split(body)
	if err == nil {
		err = e2e.Decode(parts[0], &cluster)
	}
	return key, cluster, err
}
