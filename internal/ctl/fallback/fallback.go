// Package fallback keeps a cluster's last answer for one template in an encrypted file, so that a program can start
// during an outage. The cluster is always tried first, and its answer takes precedence over the file.
package fallback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

const (
	// DefaultTimeout is how long to wait for the cluster while a usable file exists.
	DefaultTimeout = 3 * time.Second
	// maxClockSkew is how far the clock may have been set back since the file was written.
	maxClockSkew = time.Minute
)

// Options describe a fallback file.
type Options struct {
	Path, KeyPath string
	MaxStale      time.Duration
	Timeout       time.Duration // 0 for DefaultTimeout
	Subject       Subject
	Note          output.NoteFunc

	// Probe calls the cluster without credentials. It shows whether the cluster is unavailable when no login can be tried.
	Probe func(context.Context) error
}

// FetchFunc reads from the cluster, as [resolve.Scope.FetchAnswer] does.
type FetchFunc func(context.Context) (resolve.Answer, error)

// File is a fallback file with its key. It is not safe for concurrent use. A nil File only reads from the cluster.
type File struct {
	Options
	key    []byte
	keyErr error // why there is no key

	inUse   bool   // the caller has the file's values, and the cluster has not answered since
	warning string // the last one, so that --watch does not repeat it
}

// Open reads or creates the key. It fails only for a key that must not be used: without a key, the cluster still works.
func Open(o Options) (*File, error) {
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	f := &File{Options: o}
	f.key, f.keyErr = loadKey(o.KeyPath)
	if errors.Is(f.keyErr, errBadKey) {
		return nil, f.keyErr
	}
	return f, nil
}

// Read fetches from the cluster, and saves the answer.
// If the cluster is unavailable, it calls restore with the saved answer instead.
func (f *File) Read(ctx context.Context, fetch FetchFunc, restore func(resolve.Answer) error) error {
	if f == nil {
		return f.Renew(ctx, fetch)
	}
	ctx, sawBadCertificate := traceCertificateErrors(ctx)
	fetchCtx := ctx
	if f.isUsable() { // Without a usable file, it is better to keep waiting.
		var cancel func()
		fetchCtx, cancel = context.WithTimeout(ctx, f.Timeout)
		defer cancel()
	}
	unavailable, err := f.fetchAndUpdate(ctx, fetchCtx, fetch)
	if !unavailable || ctx.Err() != nil {
		return err
	}
	c, unusable := f.loadUsable()
	defer c.Answer.Wipe()
	if sawBadCertificate() {
		unusable = errors.New("a server's certificate was refused, which does not count as an outage")
	}
	if unusable != nil {
		f.Note("the fallback %s is not used: %v", f.Path, unusable)
		return err
	}
	f.Note("WARNING: the cluster is unavailable, so the values come from %s, which is %s old: %v", f.Path, c.age(), err)
	f.inUse = true
	return restore(c.Answer)
}

// Renew is like Read for a caller that already has values, and so takes none from the file.
func (f *File) Renew(ctx context.Context, fetch FetchFunc) error {
	if f == nil {
		_, err := fetch(ctx)
		return err
	}
	_, err := f.fetchAndUpdate(ctx, ctx, fetch)
	if err == nil && f.inUse {
		f.inUse = false
		f.Note("dsvctl: the cluster answers again")
	}
	return err
}

// InUse reports whether the caller's values come from the file.
func (f *File) InUse() bool { return f != nil && f.inUse }

// RenewEvery returns how often a watcher should call Renew although nothing changes, or 0 for never.
func (f *File) RenewEvery() time.Duration {
	if f == nil {
		return 0
	}
	return min(max(f.MaxStale/10, time.Second), 5*time.Minute)
}

// fetchAndUpdate calls fetch with fetchCtx, and then writes or deletes the file according to the result.
func (f *File) fetchAndUpdate(ctx, fetchCtx context.Context, fetch FetchFunc) (unavailable bool, _ error) {
	began := time.Now()
	answer, err := fetch(fetchCtx)
	cause := err
	if dsv.CodeOf(err) == client.CodeNoJWT {
		cause = f.probe(ctx)
		_, isTemporary := errors.AsType[net.Error](err)
		switch {
		case IsOutage(cause):
		case fetchCtx.Err() != nil && ctx.Err() == nil: // Only the identity provider is slow.
			return f.fetchAndUpdate(ctx, ctx, fetch)
		case isTemporary: // Nobody has refused the caller.
			return false, err
		}
	}
	if err == nil && f.trySave(content{Saved: began, Answer: answer}) {
		return false, nil
	}
	switch {
	case refusesCaller(cause):
		f.remove("the cluster refuses the caller")
	case isSecretGone(cause) || f.isWithdrawnBy(answer):
		f.remove("a secret is gone")
	}
	return IsOutage(cause), err
}

func (f *File) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	return f.Probe(ctx)
}

func (f *File) trySave(c content) bool {
	if err := f.save(c); err != nil {
		f.warn(fmt.Sprintf("the fallback %s is not written: %v", f.Path, err))
		return false
	}
	f.warning = ""
	return true
}

func (f *File) warn(text string) {
	if text != f.warning {
		f.Note("WARNING: %s", text)
	}
	f.warning = text
}

func (f *File) isWithdrawnBy(answer resolve.Answer) bool {
	c, err := f.load()
	defer c.Answer.Wipe()
	return err == nil && answer.Withdraws(c.Answer)
}

func (f *File) isUsable() bool {
	c, err := f.loadUsable()
	c.Answer.Wipe()
	return err == nil
}

// loadUsable is like load, but also fails if the content is too old or has expired.
func (f *File) loadUsable() (content, error) {
	c, err := f.load()
	switch expires := c.Answer.Expires; {
	case err != nil:
		return c, err
	case time.Until(c.Saved) > maxClockSkew:
		return c, fmt.Errorf("it was written at %s, which is in the future: check the clock", output.FormatTime(dsv.Time{Time: c.Saved}))
	case time.Since(c.Saved) > f.MaxStale:
		return c, fmt.Errorf("it is %s old, and --max-stale is %s", c.age(), parse.FormatDuration(f.MaxStale))
	case !expires.IsZero() && !expires.After(time.Now()):
		return c, fmt.Errorf("one of its secrets expired at %s", output.FormatTime(dsv.Time{Time: expires}))
	}
	return c, nil
}
