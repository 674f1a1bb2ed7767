package main

import (
	"bytes"
	"context"
	"crypto/hkdf"
	"crypto/hpke"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/shard"
)

// attacker has what somebody took: files of the cluster's directory, where they were in it. What is
// not there he makes himself, as good as he can: keys, certificates, tokens.
type attacker struct {
	setup.Layout
	top    setup.Topology // names and addresses, which are no secret
	secret dsv.Path       // what he is after
	pinned pinnedClient
	// Only to see what comes of an attack: a client, and the dsvctl of somebody honest.
	eyes     *client.Client
	program  func(ctx context.Context, args ...string) *exec.Cmd
	home     setup.Layout                            // the directory in which the operator runs it
	precious func(context.Context) (dsv.Path, error) // another secret, that may be lost
}

// all returns the files that were taken and match a pattern.
func (t *attacker) all(pattern string) []string {
	found, _ := filepath.Glob(filepath.Join(t.Dir, pattern)) // the error is of the pattern
	return found
}

// named reports whether the namespace or the key of the secret stands in files as they are.
func (t *attacker) named(pattern string) (bool, error) {
	var raw []byte
	for _, path := range t.all(pattern) {
		b, err := os.ReadFile(path)
		if err != nil {
			return false, err
		}
		raw = append(raw, b...)
	}
	if len(raw) == 0 {
		return false, errNothing
	}
	return bytes.Contains(raw, []byte(t.secret.NS.String())) || bytes.Contains(raw, []byte(t.secret.Key.String())), nil
}

// key reads the first file of a kind, like log.key. Without one it draws a key.
func (t *attacker) key(name string) (dsv.Secret, error) {
	for _, path := range append(t.all("keys/"+name), t.all("nodes/*/"+name)...) {
		return identity.ReadKeyFile(path)
	}
	return identity.NewKey(), nil
}

// identity is the certificate of a node. Where it was not taken, the attacker makes one with ca.key,
// and without that with a CA of his own.
func (t *attacker) identity(id dsv.NodeID) (*identity.Identity, error) {
	f := setup.Identity(t.Node(id))
	if len(t.all("nodes/"+string(id)+"/tls.key")) > 0 {
		return identity.Load(f)
	}
	ca, err := identity.LoadCA(t.CA())
	if err != nil {
		if ca, err = identity.NewCA(t.top.Cluster.Name, time.Hour); err != nil {
			return nil, err
		}
	}
	cert, key, err := ca.Issue(identity.RoleNode, string(id), []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		return nil, err
	}
	return identity.FromPEM(ca.PEM(), cert, key)
}

// speakTo is the TLS of a client who bears with any answer.
func speakTo(own *identity.Identity, r identity.Role, name dsv.NodeID) *tls.Config {
	c := own.ClientTLS(own.ID().Peer(r, name))
	c.VerifyConnection = nil
	return c
}

// derive gives the keys that follow from a node's root key.
type derive func(label string) dsv.Secret

// root makes the root key of a node: of the shares on its disk for custodians whose keys were taken, of
// those in the memory of keepers that were taken, or of what the keepers that run give to the node.
// It takes two custodians as well as two keepers.
func (t *attacker) root(ctx context.Context, id dsv.NodeID) (derive, error) {
	text, _ := os.ReadFile(filepath.Join(t.Node(id), "data", "people.shares"))
	shares := t.custodianShares(id, text)
	if len(shares) < t.top.Keepers.Threshold {
		shares = t.keeperShares(id)
	}
	if len(shares) < t.top.Keepers.Threshold {
		var err error
		if shares, err = t.askKeepers(ctx, id); err != nil {
			return nil, err
		}
	}
	key, err := shard.CombineKey(shares)
	return keysOf(key), err
}

func keysOf(key dsv.Secret) derive {
	return func(label string) dsv.Secret {
		b, err := hkdf.Key(sha256.New, key.Reveal(), nil, "dsv root 1 "+label, 32)
		if err != nil {
			panic(err) // only for a length that HKDF cannot give
		}
		return dsv.SecretOf(b)
	}
}

// askKeepers asks all keepers in the name of a node.
func (t *attacker) askKeepers(ctx context.Context, id dsv.NodeID) (shares [][]byte, err error) {
	own, err := t.identity(id)
	if err != nil {
		return nil, err
	}
	for _, k := range t.top.Keepers.Keepers {
		h := http.Client{Transport: &http.Transport{TLSClientConfig: speakTo(own, identity.RoleKeeper, k.Keeper), DisableKeepAlives: true}}
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+k.Addr+"/v1/share", nil)
		if err != nil {
			return nil, err
		}
		resp, err := h.Do(req)
		if err != nil {
			return nil, err
		}
		b, err := io.ReadAll(resp.Body)
		if err = errors.Join(err, resp.Body.Close()); err != nil {
			return nil, err
		}
		shares = addShare(shares, b)
	}
	return shares, nil
}

// addShare takes what counts from what a keeper has: x, y, and a digest are the last of it.
func addShare(shares [][]byte, b []byte) [][]byte {
	if len(b) < 65 {
		return shares
	}
	xy := b[len(b)-65 : len(b)-32]
	return append(shares, append(bytes.Clone(xy[1:]), xy[0]))
}

// rootKey gets the root key of a node.
func rootKey(ctx context.Context, t *attacker) (string, error) {
	_, err := t.root(ctx, "n1")
	return "", err
}

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// custodianShares opens the shares of a disk or backup that are sealed to custodians whose keys were taken.
func (t *attacker) custodianShares(id dsv.NodeID, text []byte) (shares [][]byte) {
	for line := range bytes.Lines(text) {
		_, line, _ = bytes.Cut(line, []byte(" "))
		var s custodian.Share
		if json.Unmarshal(line, &s) != nil {
			continue
		}
		info := fmt.Appendf(nil, "dsv people share 1 %q %q %d %x %d %d %d", t.top.Cluster.ID, string(id), s.Generation, s.Check, s.Threshold, s.Total, s.Index)
		for _, path := range t.all("people/*.key") {
			k, err := custodian.ReadKey(path)
			if err != nil {
				continue
			}
			private, err := hpke.MLKEM768X25519().NewPrivateKey(k.Private)
			if err != nil {
				continue
			}
			if share, err := hpke.Open(private, hpke.HKDFSHA256(), hpke.AES256GCM(), info, s.Ciphertext); err == nil {
				shares = append(shares, share)
			}
		}
	}
	return shares
}

// keeperShares reads a node's shares in the memory of keepers, which these have written to files
// for the attacker.
func (t *attacker) keeperShares(id dsv.NodeID) (shares [][]byte) {
	for _, path := range t.all("keepers/*/" + memory + "/*" + string(id) + ".share") {
		b, _ := os.ReadFile(path)
		shares = addShare(shares, b)
	}
	return shares
}

// until does something again and again, until it succeeds or ctx ends. Then it returns the last
// refusal, or else that the time was too short.
func until(ctx context.Context, f func() error) (refusal error) {
	tick := time.NewTicker(25 * time.Millisecond)
	defer tick.Stop()
	for {
		err := f()
		if err == nil {
			return nil
		}
		if refusal == nil || !late(err) {
			refusal = err
		}
		select {
		case <-ctx.Done():
			return refusal
		case <-tick.C:
		}
	}
}

// late reports whether an attack only took too long, which tells nothing.
func late(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || dsv.CodeOf(err) == client.CodeUnreachable
}

var errNothing = errors.New("there is nothing to begin with")
