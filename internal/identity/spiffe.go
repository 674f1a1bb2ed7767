package identity

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"github.com/spiffe/go-spiffe/v2/workloadapi"
)

// SocketVar is the environment variable with the address of the SPIFFE Workload API.
const SocketVar = "SPIFFE_ENDPOINT_SOCKET"

// FromWorkloadAPI gets this process's identity from the SPIFFE Workload API at the address in
// SocketVar, and waits until there is one of role. From then on the identity is what the API
// says, until ctx ends. Its certificates are short-lived and count until their end, for
// root-key shares too.
func FromWorkloadAPI(ctx context.Context, role Role, log *slog.Logger) (*Identity, error) {
	c, err := workloadapi.New(ctx)
	if err != nil {
		return nil, fmt.Errorf("identity: %s: %w", SocketVar, err)
	}
	w := &follower{role: role, log: log, first: make(chan *Identity, 1)}
	ended := make(chan error, 1)
	go func() {
		defer c.Close()
		err := c.WatchX509Context(ctx, w)
		for w.own != nil && ctx.Err() == nil { // some answers end it for good, and the certificates would end soon
			time.Sleep(time.Second)
			err = c.WatchX509Context(ctx, w)
		}
		ended <- err
	}()
	select {
	case i := <-w.first:
		return i, nil
	case err := <-ended:
		return nil, fmt.Errorf("identity: no identity from the Workload API: %w", err)
	}
}

// follower takes what the Workload API says.
type follower struct {
	role  Role
	log   *slog.Logger
	first chan *Identity
	own   *Identity
}

func (w *follower) OnX509ContextWatchError(err error) {
	if w.own != nil {
		w.own.source.refused.Store(true) // a start would wait for the agent
	}
	if !errors.Is(err, context.Canceled) {
		w.log.Warn("the SPIFFE Workload API does not answer; this is tried again", "err", err)
	}
}

func (w *follower) OnX509ContextUpdate(x *workloadapi.X509Context) {
	id, m, err := w.read(x)
	if w.own != nil {
		_, err = w.own.take(id, m, err)
	} else if err == nil {
		w.own = newIdentity(id, nil, m)
		w.first <- w.own
	}
	if err != nil {
		w.log.Error("what the SPIFFE Workload API says is refused; what was in use stays in use", "err", err)
	}
}

func (w *follower) read(x *workloadapi.X509Context) (ID, *material, error) {
	want := fmt.Sprintf("spiffe://TRUST-DOMAIN/dsv/CLUSTER/%s/NAME", w.role)
	if w.own != nil {
		want = w.own.id.String()
	}
	i := slices.IndexFunc(x.SVIDs, func(s *x509svid.SVID) bool { // several may fit, in any order
		id, err := certID(s.Certificates[0])
		return err == nil && id.Role == w.role && (w.own == nil || id == w.own.id)
	})
	if i < 0 {
		return ID{}, nil, fmt.Errorf("identity: the SPIFFE Workload API has no %s for this process: register one", want)
	}
	svid := x.SVIDs[i]
	bundle, err := x.Bundles.GetX509BundleForTrustDomain(svid.ID.TrustDomain())
	if err != nil {
		return ID{}, nil, err
	}
	const api = "of the Workload API"
	return build(Files{api, api, api}, bundle.X509Authorities(), svid.Certificates, []crypto.Signer{svid.PrivateKey})
}
