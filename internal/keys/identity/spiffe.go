package identity

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"github.com/spiffe/go-spiffe/v2/workloadapi"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// SocketVar is the environment variable with the address of the SPIFFE Workload API.
const SocketVar = "SPIFFE_ENDPOINT_SOCKET"

// WorkloadAPI takes the place of the files for an identity that comes from the SPIFFE Workload API.
var WorkloadAPI = Files{CA: SocketVar, Cert: SocketVar, Key: SocketVar}

const (
	// clockPoll is how often certificates that are not valid yet are compared with the clock. A timer for their start
	// would miss a clock that is corrected meanwhile.
	clockPoll = 250 * time.Millisecond

	// maxPendingSVIDs bounds the certificates that are kept while none of them becomes valid.
	maxPendingSVIDs = 64
)

// FromWorkloadAPI gets this process's identity from the SPIFFE Workload API at the address in SocketVar, and waits
// until there is a valid one of role. From then on the identity is what the API says, until ctx ends. A certificate
// that is not valid yet is kept, and used from its start. The certificates are short-lived, and get no grace after they
// expire, not even for root-key shares.
func FromWorkloadAPI(ctx context.Context, role Role, log *slog.Logger) (*Identity, error) {
	c, err := workloadapi.New(ctx)
	if err != nil {
		return nil, fmt.Errorf("identity: %s: %w", SocketVar, err)
	}
	w := newWorkloadWatcher(role, os.Getenv(SocketVar), log)
	ended := make(chan error, 1)
	go func() {
		defer c.Close()
		ended <- w.watch(ctx, c)
	}()
	select {
	case i := <-w.first:
		return i, nil
	case err := <-ended:
		return nil, fmt.Errorf("identity: no identity from the Workload API: %w", err)
	}
}

// pendingSVID is a certificate from the Workload API that is not in use yet. It must be kept, since the API sends each
// certificate only once.
type pendingSVID struct {
	svid   *x509svid.SVID
	begins time.Time // when its whole chain is valid
}

// workloadWatcher keeps an identity at the newest valid certificate that the Workload API has sent.
type workloadWatcher struct {
	role    Role
	address string
	log     *slog.Logger
	first   chan *Identity

	mu       sync.Mutex
	identity *Identity       // nil until the first certificate is valid
	bundles  *x509bundle.Set // of the newest update
	current  *x509svid.SVID  // the newest certificate that has become valid
	pending  []pendingSVID   // later ones, in order of arrival
	failing  bool            // the API does not answer, or its newest update has no certificate for this process
}

func newWorkloadWatcher(role Role, address string, log *slog.Logger) *workloadWatcher {
	return &workloadWatcher{role: role, address: address, log: log, first: make(chan *Identity, 1)}
}

// watch follows the API until ctx ends, or until the API fails for good before the first identity.
func (w *workloadWatcher) watch(ctx context.Context, c *workloadapi.Client) error {
	var clock sync.WaitGroup
	defer clock.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	clock.Go(func() { w.watchClock(ctx) })
	for {
		err := c.WatchX509Context(ctx, w)
		w.mu.Lock()
		started := w.identity != nil || len(w.pending) > 0
		w.mu.Unlock()
		if !started || !sleep.For(ctx, time.Second) { // some errors end a watch, and without a new one the certificates would soon expire
			return err
		}
	}
}

// watchClock starts to use pending certificates as they become valid, until ctx is done.
func (w *workloadWatcher) watchClock(ctx context.Context) {
	for sleep.For(ctx, clockPoll) {
		w.mu.Lock()
		if w.advance() {
			w.apply()
		}
		w.mu.Unlock()
	}
}

func (w *workloadWatcher) OnX509ContextWatchError(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fail()
	switch {
	case errors.Is(err, context.Canceled):
	case hiddenByPrivateTmp(w.address):
		w.log.Warn("the SPIFFE Workload API does not answer, probably because PrivateTmp=yes of systemd hides its socket. "+
			"Move the socket to /run, or add BindReadOnlyPaths= for its folder", "socket", w.address, "err", err)
	default:
		w.log.Warn("the SPIFFE Workload API does not answer; this is tried again", "err", err)
	}
}

// hiddenByPrivateTmp reports whether address is a socket that this process cannot see, in a
// directory of which systemd gives a service a private copy.
func hiddenByPrivateTmp(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "unix" {
		return false
	}
	socket := path.Clean(u.Path)
	if !strings.HasPrefix(socket, "/tmp/") && !strings.HasPrefix(socket, "/var/tmp/") {
		return false
	}
	_, err = os.Stat(socket)
	return err != nil
}

func (w *workloadWatcher) OnX509ContextUpdate(x *workloadapi.X509Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next, err := w.choose(x)
	if err != nil {
		w.pending = nil // the API has withdrawn them
		w.fail()
		w.logRefusal(err)
		return
	}
	w.bundles, w.failing = x.Bundles, false
	w.enqueue(next)
	w.advance()
	if len(w.pending) > 0 {
		w.log.Warn("a certificate of the SPIFFE Workload API is not valid yet, and will be used from its start. "+
			"Compare the clocks of this machine and of the SPIRE server", "begins", next.begins)
	}
	if w.current != nil { // a change of CAs does not wait for a pending certificate
		w.apply()
	}
}

// choose finds this process's certificate in an update.
func (w *workloadWatcher) choose(x *workloadapi.X509Context) (pendingSVID, error) {
	want := fmt.Sprintf("spiffe://TRUST-DOMAIN/dsv/CLUSTER/%s/NAME", w.role)
	if w.identity != nil {
		want = w.identity.id.String()
	}
	i := slices.IndexFunc(x.SVIDs, func(s *x509svid.SVID) bool { // several may fit, in any order
		id, err := certID(s.Certificates[0])
		return err == nil && id.Role == w.role && (w.identity == nil || id == w.identity.id)
	})
	if i < 0 {
		return pendingSVID{}, fmt.Errorf("identity: the SPIFFE Workload API has no %s for this process: register one", want)
	}
	svid := x.SVIDs[i]
	bundle, err := x.Bundles.GetX509BundleForTrustDomain(svid.ID.TrustDomain())
	if err != nil {
		return pendingSVID{}, err
	}
	return pendingSVID{svid, chainBegins(svid.Certificates, bundle.X509Authorities())}, nil
}

// chainBegins returns the time from which a chain and a CA that signed it are all valid.
func chainBegins(chain, cas []*x509.Certificate) time.Time {
	byStart := func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) }
	top := chain[len(chain)-1]
	for _, ca := range slices.SortedFunc(slices.Values(cas), byStart) {
		if top.CheckSignatureFrom(ca) == nil {
			chain = append(slices.Clone(chain), ca)
			break
		}
	}
	return slices.MaxFunc(chain, byStart).NotBefore
}

// enqueue queues a certificate. Earlier ones stay queued: if the clocks differ by more than the rotation period, each
// certificate is followed by the next before it is valid.
func (w *workloadWatcher) enqueue(next pendingSVID) {
	w.pending = slices.DeleteFunc(w.pending, func(o pendingSVID) bool {
		return o.svid.ID != next.svid.ID || !o.begins.Before(next.begins)
	})
	w.pending = append(w.pending[:min(len(w.pending), maxPendingSVIDs-1)], next)
}

// advance makes the newest queued certificate that is valid the current one, and reports whether there was one.
func (w *workloadWatcher) advance() bool {
	advanced := false
	for len(w.pending) > 0 && !time.Now().Before(w.pending[0].begins) {
		w.current, w.pending = w.pending[0].svid, w.pending[1:]
		advanced = true
	}
	return advanced
}

// apply starts to use the current certificate, with the newest CAs.
func (w *workloadWatcher) apply() {
	id, m, err := w.material()
	if w.identity != nil {
		_, err = w.identity.install(id, m, err)
	} else if err == nil {
		w.identity = newIdentity(id, nil, m)
		w.first <- w.identity
	}
	if err != nil {
		w.logRefusal(err)
	}
	if w.identity != nil && (w.failing || len(w.pending) > 0) {
		w.identity.source.refused.Store(true) // a restart would have to wait
	}
}

func (w *workloadWatcher) material() (ID, *material, error) {
	bundle, err := w.bundles.GetX509BundleForTrustDomain(w.current.ID.TrustDomain())
	if err != nil {
		return ID{}, nil, err
	}
	const api = "of the Workload API"
	keys := []crypto.Signer{w.current.PrivateKey}
	return build(Files{api, api, api}, bundle.X509Authorities(), w.current.Certificates, keys)
}

// fail notes that a restart would wait for the agent.
func (w *workloadWatcher) fail() {
	w.failing = true
	if w.identity != nil {
		w.identity.source.refused.Store(true)
	}
}

func (w *workloadWatcher) logRefusal(err error) {
	w.log.Error("what the SPIFFE Workload API says is refused; what was in use stays in use", "err", err)
}
