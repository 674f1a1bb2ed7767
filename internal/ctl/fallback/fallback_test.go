package fallback

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

var (
	errAway    = dsv.E(dsv.KindUnavailable, client.CodeUnreachable, "away")
	errRefused = dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "refused")
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// answers gives one secret, which expires after 90 minutes.
func answers(context.Context) (resolve.Answer, error) {
	values := map[string][]byte{"a:K": []byte("hunter2")}
	return resolve.Answer{Names: []string{"K"}, Values: values, Expires: time.Now().Add(90 * time.Minute)}, nil
}

func fails(err error) FetchFunc {
	return func(context.Context) (resolve.Answer, error) { return resolve.Answer{}, err }
}

func noJWT(cause error) error {
	return &dsv.Error{Kind: dsv.KindUnauthenticated, Code: client.CodeNoJWT, Err: cause}
}

func written(t *testing.T) (*File, *strings.Builder) {
	var notes strings.Builder
	dir := t.TempDir()
	f, err := Open(Options{
		Path: filepath.Join(dir, "a", "file"), KeyPath: filepath.Join(dir, "b", "key"), MaxStale: time.Hour,
		Subject: Subject{Addr: []string{"n1:1", "n2:1"}, Namespaces: []string{"a", "b"}},
		Note:    func(format string, args ...any) { fmt.Fprintf(&notes, format+"\n", args...) },
	})
	must(t, err)
	must(t, f.Renew(t.Context(), answers))
	return f, &notes
}

func isUsed(ctx context.Context, f *File, fetch FetchFunc) (used bool) {
	err := f.Read(ctx, fetch, func(a resolve.Answer) error {
		used = string(a.Values["a:K"]) == "hunter2"
		return nil
	})
	return used && err == nil
}

func TestErrorClassification(t *testing.T) {
	status := func(code int) FetchFunc { return fails(&dsv.Error{Err: &client.Answered{Status: code}}) }
	for name, c := range map[string]struct {
		fetch         FetchFunc
		probe         error
		used, deleted bool
	}{
		"an answer":         {fetch: answers},
		"unreachable":       {fetch: fails(errAway), used: true},
		"overloaded":        {fetch: status(429), used: true},
		"an empty balancer": {fetch: status(502), used: true},
		"a proxy's refusal": {fetch: status(403)},
		"an internal error": {fetch: status(500)},
		"refused":           {fetch: fails(errRefused), deleted: true},
		"a lesser fault":    {fetch: fails(&dsv.Error{Kind: dsv.KindInvalid, Faults: []dsv.Fault{{Code: dsv.CodeDestroyed}}}), deleted: true},
		"no network":        {fetch: fails(noJWT(os.ErrDeadlineExceeded)), probe: errAway, used: true},
		"no provider":       {fetch: fails(noJWT(os.ErrDeadlineExceeded)), probe: errRefused},
		"an ended login":    {fetch: fails(noJWT(errors.New("ended"))), probe: errRefused, deleted: true},
		"unlisted, then away": {deleted: true, fetch: func(context.Context) (resolve.Answer, error) {
			return resolve.Answer{Names: []string{"OTHER"}}, errAway
		}},
		"one bad certificate": {fetch: func(ctx context.Context) (resolve.Answer, error) {
			httptrace.ContextClientTrace(ctx).TLSHandshakeDone(tls.ConnectionState{}, &tls.CertificateVerificationError{})
			return resolve.Answer{}, errAway
		}},
	} {
		f, notes := written(t)
		f.Probe = func(context.Context) error { return c.probe }
		used := isUsed(t.Context(), f, c.fetch)
		if _, err := os.Stat(f.Path); used != c.used || (err != nil) != c.deleted {
			t.Errorf("%s: used %t, %v\n%s", name, used, err, notes)
		}
	}
}

func TestWhenTheFileCounts(t *testing.T) {
	for want, change := range map[string]func(*File){
		"which is 59m0s old": func(*File) { time.Sleep(59 * time.Minute) },
		"which is 0s old":    func(f *File) { f.Subject.Addr = []string{"https://N2:1/", "n1:1"} },
		"--max-stale is":     func(*File) { time.Sleep(61 * time.Minute) },
		"other addresses":    func(f *File) { f.Subject.Addr = []string{"n3:1"} },
		"end-to-end mode":    func(f *File) { f.Subject.Fingerprint = "5e1f" },
		"another CA":         func(f *File) { f.Subject.CAPEM = "x" },
		"other namespaces":   func(f *File) { f.Subject.Namespaces = []string{"b", "a"} },
		"another template":   func(f *File) { f.Subject.Template = []byte("x") },
		"another --only":     func(f *File) { f.Subject.Only = []string{"K"} },
		"a key other than":   func(f *File) { f.key[0]++ },
		"in the future":      func(f *File) { f.trySave(content{Saved: time.Now().Add(time.Hour)}) },
		"expired at": func(f *File) {
			f.MaxStale *= 2
			time.Sleep(90 * time.Minute)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, notes := written(t)
			change(f)
			used := isUsed(t.Context(), f, fails(errAway))
			if used != strings.HasSuffix(want, " old") || !strings.Contains(notes.String(), want) {
				t.Errorf("%s: used %t\n%s", want, used, notes)
			}
		})
	}
}

func TestTimeout(t *testing.T) {
	slow := func(cutOff error) FetchFunc {
		return func(ctx context.Context) (resolve.Answer, error) {
			select {
			case <-ctx.Done():
				return resolve.Answer{}, cutOff
			case <-time.After(5 * time.Second):
				return answers(ctx)
			}
		}
	}
	synctest.Test(t, func(t *testing.T) {
		f, _ := written(t)
		if began := time.Now(); !isUsed(t.Context(), f, slow(errAway)) || time.Since(began) != DefaultTimeout {
			t.Error("the file is not used after the patience")
		}
		interrupted, cancel := context.WithCancel(t.Context())
		cancel()
		if isUsed(interrupted, f, slow(errAway)) {
			t.Error("Ctrl-C counts as an outage")
		}
		// A slow provider is waited for, and so is a slow cluster if there is no file.
		f.Probe = func(context.Context) error { return errRefused }
		must(t, f.Read(t.Context(), slow(noJWT(context.DeadlineExceeded)), nil))
		must(t, os.Remove(f.Path))
		must(t, f.Read(t.Context(), slow(errAway), nil))
	})
}

func TestDamageIsFound(t *testing.T) {
	f, _ := written(t)
	whole, err := os.ReadFile(f.Path)
	must(t, err)
	if bytes.Contains(whole, []byte(`"a:K"`)) {
		t.Error("the file is not encrypted")
	}
	for i := range whole {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, whole[:i]} {
			must(t, os.Remove(f.Path))
			must(t, os.WriteFile(f.Path, damaged, 0o600))
			if f.isUsable() {
				t.Fatalf("damage at byte %d is not found", i)
			}
		}
	}
}

func TestProgramsThatStartAtOnceShareAKey(t *testing.T) {
	dir := t.TempDir()
	keys := make([][]byte, 8)
	var running sync.WaitGroup
	for i := range keys {
		running.Go(func() { keys[i], _ = loadKey(filepath.Join(dir, "key")) })
	}
	running.Wait()
	for _, key := range keys {
		if key == nil || !bytes.Equal(key, keys[0]) {
			t.Fatal("the keys differ")
		}
	}
	if left, _ := os.ReadDir(dir); len(left) != 1 {
		t.Errorf("the directory has %v", left)
	}
}

func TestAnOldFingerprintIsNoOutage(t *testing.T) {
	f, _ := written(t)
	tooOld := func(context.Context) (resolve.Answer, error) {
		return resolve.Answer{}, dsv.E(dsv.KindUnavailable, client.CodeFingerprint, "the fingerprint is too old")
	}
	if isUsed(t.Context(), f, tooOld) {
		t.Error("the file was used")
	}
}
