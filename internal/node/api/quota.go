package api

import (
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/limit"
)

const (
	maxMemory    = 512 << 20 // bytes of bodies, shards and values, of all requests in flight
	maxLongPolls = 4096

	// maxUploads bounds the bytes of the large bodies whose requests are in flight. One caller gets half of it, which
	// takes two seconds to read at pacePerByte. More would only make all of them time out.
	maxUploads = 64 << 20
)

var (
	errTooManyRequests = overQuota("this token has too many requests in flight on this node")
	errTooMuchMemory   = overQuota("this token's requests in flight are too large in total for this node")
	errTooManyUploads  = overQuota("this node is busy with other large requests: send the same request again")
)

func overQuota(detail string) error {
	return &dsv.Error{Kind: dsv.KindTooMany, Code: dsv.CodeTooMany, Detail: detail, RetryAfter: time.Second}
}

// quotas tracks the resources that each caller of a Server uses, across all protocols. All unauthenticated clients
// count as the one caller "".
type quotas struct {
	inFlight  limit.Quota // requests
	longPolls limit.Quota // requests that wait for changes
	memory    limit.Quota // bytes
	uploads   limit.Quota // bytes of large bodies, as announced
	bodies    limit.Quota // bodies that are being read; counted for pacePerByte, and not limited

	maxInFlight int64
	maxMemory   int64
}

// requests returns the quota that a route's requests count against, and its total.
func (q *quotas) requests(route *Route) (*limit.Quota, int64) {
	if route.LongPoll {
		return &q.longPolls, maxLongPolls
	}
	return &q.inFlight, q.maxInFlight
}

// memoryAccount is the memory that one request has charged to its caller's quota.
type memoryAccount struct {
	quotas  *quotas
	caller  string
	charged atomic.Int64 // The layers of an environment are fetched concurrently.
	upload  int64        // what the request holds of quotas.uploads
}

// reserveUpload takes room for the whole of a large body.
func (a *memoryAccount) reserveUpload(bytes int64) error {
	if !a.quotas.uploads.Take(a.caller, bytes, maxUploads) {
		return errTooManyUploads
	}
	a.upload = bytes
	return nil
}

func (a *memoryAccount) charge(bytes int64) error {
	if !a.quotas.memory.Take(a.caller, bytes, a.quotas.maxMemory) {
		return errTooMuchMemory
	}
	a.charged.Add(bytes)
	return nil
}

func (a *memoryAccount) release() {
	a.quotas.memory.Release(a.caller, a.charged.Swap(0))
	if a.upload > 0 {
		a.quotas.uploads.Release(a.caller, a.upload)
		a.upload = 0
	}
}

// ChargeMemory charges bytes of memory to the caller until the request or the chunk ends. It fails with KindTooMany if
// the caller's quota has no room. Public routes have no quota, and must not call it. It is safe for concurrent use.
func (c *Call) ChargeMemory(bytes int) error { return c.memory.charge(int64(bytes)) }
