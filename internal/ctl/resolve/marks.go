package resolve

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/fanout"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Mark returns the mark of the secret that has given r its value. It is empty unless the values were read WithMarks.
func (s *Scope) Mark(r dotenv.Ref) match.NotSecretMark { return s.marks[s.pathOf(r).String()] }

func (s *Scope) pathOf(r dotenv.Ref) dsv.Path {
	return dsv.Path{NS: s.withLayer(r).In(s.NS, s.At).NS, Key: r.Key}
}

// findMarks returns the marks of the secrets that were read, since the answer for a template has no labels.
// A failure costs only marks, so it must not keep a program from starting.
func (s *Scope) findMarks(
	ctx context.Context, c *client.Client, note output.NoteFunc, refs []dotenv.Ref, answers []dsv.Reference,
) map[string]match.NotSecretMark {
	read := map[dsv.Path]uint64{}
	for i, answer := range answers {
		if answer.State != dsv.RefFound {
			continue
		}
		// Only the oldest version may be read again, or the audit log would show that the program has given that one up.
		path := s.pathOf(refs[i])
		read[path] = min(answer.Version, cmp.Or(read[path], answer.Version))
	}
	finder := markFinder{client: c, consistency: s.Consistency, marks: map[string]match.NotSecretMark{}}
	if err := finder.find(ctx, read); err != nil {
		note("note: could not read the labels %s, so those values are masked too: %v", match.NotSecretLabel, err)
	}
	return finder.marks
}

type markFinder struct {
	client      *client.Client
	consistency dsv.Consistency

	mu    sync.Mutex
	marks map[string]match.NotSecretMark
}

// find lists the marked secrets of each namespace. With the right read alone, labels come only with a value, so it
// reads the same version again of each secret that the token may not list.
func (f *markFinder) find(ctx context.Context, read map[dsv.Path]uint64) error {
	if len(read) == 0 {
		return nil
	}
	id, err := f.client.WhoAmI(ctx)
	if err != nil {
		return err
	}
	me := auth.CallerWith(id.Rules)
	requests := map[dsv.Path]uint64{} // A path without a key stands for a list.
	for path, version := range read {
		if me.AllowNamespace(auth.List, path.NS) == nil {
			path.Key = dsv.Key{}
		}
		requests[path] = version
	}
	// A failure stops no other request, since each mark that is found counts.
	errs, err := fanout.Map(ctx, fanout.Requests, slices.Collect(maps.Keys(requests)), func(ctx context.Context, path dsv.Path) (failure, _ error) {
		if path.Key.IsZero() {
			return f.list(ctx, path.NS), nil
		}
		return f.get(ctx, path, requests[path]), nil
	})
	return cmp.Or(err, cmp.Or(errs...))
}

func (f *markFinder) get(ctx context.Context, path dsv.Path, version uint64) error {
	found, err := f.client.Get(ctx, path, &dsv.ReadOptions{Version: version, Consistency: f.consistency})
	found.Value.Wipe()
	f.add(path.String(), found.Labels)
	return err
}

func (f *markFinder) list(ctx context.Context, ns dsv.Namespace) error {
	marked, _ := dsv.LabelsOf(map[string]string{match.NotSecretLabel: ""}) // The name is valid.
	o := dsv.ListOptions{Labels: marked, Deleted: true, Consistency: f.consistency}
	listed, err := migrate.Cluster{Client: f.client, Namespace: ns.String()}.List(ctx, o)
	for _, l := range listed {
		f.add(l.Path.String(), l.Labels)
	}
	return err
}

func (f *markFinder) add(secret string, labels dsv.Labels) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if mark := match.MarkOf(labels); mark != "" {
		f.marks[secret] = mark
	}
}
