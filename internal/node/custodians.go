package node

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keeper"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/recovery"
)

// The people's shares of the root key lie beside the store, and belong into its backups.
func (n *Node) sharesFile() string { return filepath.Join(n.cfg.Node.DataDir, "people.shares") }

// ownShares reads that file for a backup. It refuses the shares of another key, with which nobody could open the backup.
func (n *Node) ownShares() ([]byte, error) {
	shares, err := people.ReadFile(n.sharesFile())
	if errors.Is(n.sameDisk(), errOtherDisk) {
		return nil, errOtherDisk
	} else if err == nil && n.people.Load() == dsv.Nobody {
		return nil, errors.New("the node has too few of them: dsvctl status says what to do")
	}
	return shares, err
}

// apiTLS returns the TLS configuration of the API port. A client that asks for the people or rescue
// protocol gets the node's certificate, because the API may use a different one. If both identities
// name this node, it gets the certificate from the files.
func (n *Node) apiTLS() *tls.Config {
	api, own := n.apiID.HTTPServerTLS(), n.id.HTTPServerTLS()
	if n.cfg.Foreign(n.apiID.ID()) == "" {
		own = n.apiID.HTTPServerTLS()
	}
	own.NextProtos = []string{people.Protocol, recovery.Protocol}
	api.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.ContainsFunc(hello.SupportedProtos, func(p string) bool { return slices.Contains(own.NextProtos, p) }) {
			return own, nil
		}
		return nil, nil
	}
	return api
}

// givePeople gives the people their shares of the root key before the node serves. A node that remembers
// no key yet waits for room on its disk, and does not go on without: nobody else could open it.
func (n *Node) givePeople(ctx context.Context, known *keeper.Check, root *keeper.Root) error {
	switch {
	case n.world.Memory:
		return nil
	case n.cfg.Keys.People == "":
		n.log.Warn("keys.people is not set: when no keeper has the root key, only people who got shares earlier can open this node")
	case known == nil:
		if err := n.withRoom(ctx, func() error { return n.renewPeople(root) }); err != nil {
			return err
		}
	}
	n.keepPeople(root)
	return nil
}

// keepPeople renews the people's shares if their file has changed, and notes for status how that went.
// It logs a fault once.
func (n *Node) keepPeople(root *keeper.Root) {
	if err := n.renewPeople(root); err == nil {
		n.fileFaults.set("people", "")
	} else if n.fileFaults.set("people", err.Error()) {
		n.log.Error("the people's shares of the root key are not renewed; this is tried again", "err", err)
	}
	n.people.Store(people.InForce(n.sharesFile(), root))
}

func (n *Node) renewPeople(root *keeper.Root) error {
	if n.cfg.Keys.People == "" {
		return nil
	}
	g, err := config.ReadPeople(n.cfg.Keys.People)
	if err == nil {
		err = os.MkdirAll(n.cfg.Node.DataDir, 0o700)
	}
	if err != nil {
		return err
	}
	written, err := people.Renew(n.sharesFile(), n.cfg.Cluster.ID, n.cfg.Node.ID, root, g, n.sameDisk)
	if written && err == nil {
		n.log.Info("people have shares of the root key", "needed", g.Need, "people", len(g.People), "file", n.sharesFile())
	}
	return err
}
