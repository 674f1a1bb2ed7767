package audit

import (
	"maps"
	"time"

	"github.com/dsvault/dsv"
)

const (
	// An account may use 1/burstShare of the ring at once, and 1/steadyShare more within audit.keep.
	burstShare  = 16
	steadyShare = 4
	// Unauthenticated clients together have 1/anonymousShare of what one account has, and so have its refused tokens.
	anonymousShare = 64
	// maxSums is how many records in a minute still name the caller and the namespace of an account over its budget.
	maxSums = 8
)

// budgets keeps one caller from pushing the records of others out of the ring. It has a token bucket of bytes for each
// account, and is not safe for concurrent use.
type budgets struct {
	maxBytes int64
	keep     time.Duration
	accounts map[accountKey]*account
}

// accountKey gives failed logins a budget apart from that of other unauthenticated requests, and the refused tokens of
// an account one apart from its active ones.
type accountKey struct {
	id      string
	login   bool
	refused bool
}

type account struct {
	capacity float64
	used     float64
	at       time.Time // when used was computed
	minute   int64
	sums     int // in that minute
}

func (b *budgets) of(e *Entry) *account {
	anonymous := e.Caller.Account == ""
	key := accountKey{id: e.Caller.Account, login: anonymous && e.Operation == dsv.AuditLogin, refused: e.Caller.Refused}
	a := b.accounts[key]
	if a == nil {
		a = &account{capacity: float64(b.maxBytes) / burstShare, at: time.Now()}
		if anonymous || key.refused {
			a.capacity /= anonymousShare
		}
		b.accounts[key] = a
	}
	a.refill(b.keep)
	return a
}

// forgetIdle drops the accounts that have their whole budget.
func (b *budgets) forgetIdle() {
	maps.DeleteFunc(b.accounts, func(_ accountKey, a *account) bool {
		a.refill(b.keep)
		return a.used == 0
	})
}

func (a *account) refill(keep time.Duration) {
	now := time.Now()
	regained := a.capacity * burstShare / steadyShare * now.Sub(a.at).Seconds() / keep.Seconds()
	a.used = max(0, a.used-regained)
	a.at = now
}

// spend reports whether the account has so many bytes left, and takes them if so.
func (a *account) spend(bytes float64) bool {
	if a.used+bytes > a.capacity {
		return false
	}
	a.used += bytes
	return true
}

// spendSum is spend for one of the maxSums of a minute.
func (a *account) spendSum(minute int64) bool {
	if a.minute != minute {
		a.minute = minute
		a.sums = 0
	}
	a.sums++
	return a.sums <= maxSums
}

// perNamespace returns what is kept of an entry over budget.
func (e Entry) perNamespace() Entry {
	sum := Entry{Operation: e.Operation, Outcome: e.Outcome, GivenTo: e.GivenTo}
	if e.Caller.Account != "" {
		sum.Caller = e.Caller
		sum.Path.NS = e.Path.NS
	}
	return sum
}

// perAccount returns what is kept of an entry beyond maxSums. A caller can cause only a few different ones.
func (e Entry) perAccount() Entry {
	sum := Entry{Operation: dsv.AuditRequest, Caller: Caller{ID: e.Caller.Account}, GivenTo: e.GivenTo}
	if !e.Set.IsZero() {
		sum.Operation = dsv.AuditRead
	}
	if e.Outcome != "" {
		sum.Outcome = dsv.AuditFailed
	}
	return sum
}
