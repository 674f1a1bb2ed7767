package fallback

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// outageStatuses are what a node, or a load balancer without nodes, answers while the cluster cannot serve.
var outageStatuses = []int{http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// IsOutage reports whether an error says that the cluster is unreachable, sealed, overloaded or without a quorum.
func IsOutage(err error) bool {
	if dsv.CodeOf(err) == client.CodeFingerprint { // Like a refused certificate, this is not temporary.
		return false
	}
	if answered, ok := errors.AsType[*client.Answered](err); ok {
		return slices.Contains(outageStatuses, answered.Status)
	}
	return dsv.KindOf(err) == dsv.KindUnavailable && !errors.Is(err, http.ErrSchemeMismatch)
}

func refusesCaller(err error) bool {
	kind := dsv.KindOf(err)
	return kind == dsv.KindUnauthenticated || kind == dsv.KindDenied || hasFault(err, dsv.CodeDenied)
}

func isSecretGone(err error) bool {
	kind := dsv.KindOf(err)
	return kind == dsv.KindNotFound || kind == dsv.KindGone ||
		hasFault(err, dsv.CodeNotFound, dsv.CodeDeleted, dsv.CodeDestroyed, dsv.CodeExpired)
}

// hasFault checks each fault of a refused template, since the error's own kind reflects only the most severe one.
func hasFault(err error, codes ...dsv.Code) bool {
	return err != nil && slices.ContainsFunc(dsv.AsError(err).Faults, func(f dsv.Fault) bool { return slices.Contains(codes, f.Code) })
}

// traceCertificateErrors returns a context for calls, and a function that reports whether any attempt of those calls
// has refused a certificate. A call's error does not show that if another address has answered.
func traceCertificateErrors(ctx context.Context) (_ context.Context, sawBad func() bool) {
	var refused atomic.Bool
	trace := &httptrace.ClientTrace{TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
		if _, isBad := errors.AsType[*tls.CertificateVerificationError](err); isBad {
			refused.Store(true)
		}
	}}
	return httptrace.WithClientTrace(ctx, trace), refused.Load
}
