package audit

import (
	"maps"
	"time"

	"github.com/dsvault/dsv"
)

const (
	// An account may use 1/burstShare of the ring of files at once, and 1/steadyShare more within audit.keep.
	burstShare  = 16
	steadyShare = 4
	// All unauthenticated clients together get 1/anonymousShare of an account's budget. So do the refused tokens of
	// each account.
	anonymousShare = 64
	// maxSums is how many summed records in a minute still name the caller and the namespace, once an account is over
	// its budget.
	maxSums = 8
	// Each day, a caller's first minuteReads records of reads are folded by the minute, the next dayReads by the day,
	// and all further ones by the week. So the first two kinds take a third of an account's default budget at most.
	minuteReads = 500
	dayReads    = 2000
)

// budgets keeps one caller from pushing the records of others out of the ring. It has a token bucket of bytes for each
// account, and is not safe for concurrent use.
type budgets struct {
	maxBytes int64
	keep     time.Duration
	accounts map[accountKey]*account

	today window
	reads map[string]int // the records of reads that each caller has caused today
}

// accountKey identifies a budget. Failed logins have one apart from other unauthenticated requests, and an account's
// refused tokens have one apart from its active tokens.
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

func (b *budgets) accountFor(e *Entry) *account {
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

// foldLength counts a new record, and returns for how long its repetitions are to be folded.
func (b *budgets) foldLength(e *Entry, now int64) int64 {
	if !e.isRead() {
		return Minute
	}
	if !b.today.has(now) {
		b.today = windowAt(now, day)
		b.reads = map[string]int{}
	}
	b.reads[e.Caller.ID]++
	longest := b.keep.Microseconds() / cutShare
	switch reads := b.reads[e.Caller.ID]; {
	case reads > minuteReads+dayReads && week <= longest:
		return week
	case reads > minuteReads && day <= longest:
		return day
	}
	return Minute
}

// isRead reports whether an entry is of an action that has succeeded and has changed nothing.
func (e *Entry) isRead() bool {
	switch e.Operation {
	case dsv.AuditRead, dsv.AuditCompare, dsv.AuditMetadata, dsv.AuditList, dsv.AuditWatch:
		return e.Outcome == ""
	}
	return false
}

// forgetIdle drops the accounts whose budget is full again.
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

// spend takes bytes from the account, and reports whether it had enough left.
func (a *account) spend(bytes float64) bool {
	if a.used+bytes > a.capacity {
		return false
	}
	a.used += bytes
	return true
}

// spendSum counts one summed record, and reports whether the account is still within maxSums for that minute.
func (a *account) spendSum(minute int64) bool {
	if a.minute != minute {
		a.minute = minute
		a.sums = 0
	}
	a.sums++
	return a.sums <= maxSums
}

// perNamespace reduces an entry that is over budget to its operation, outcome, gateway, caller and namespace.
func (e Entry) perNamespace() Entry {
	sum := Entry{Operation: e.Operation, Outcome: e.Outcome, GivenTo: e.GivenTo}
	if e.Caller.Account != "" {
		sum.Caller = e.Caller
		sum.Caller.Replica = ""
		sum.Path.NS = e.Path.NS
	}
	return sum
}

// perAccount reduces an entry further, once the account has used up maxSums. A caller can cause only a few different results.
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
