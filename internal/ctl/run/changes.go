package run

import (
	"context"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// These are the events of a [Change].
const (
	Changed = "changed" // the secret is live, and its value, labels, limits, dates or older versions have changed
	Deleted = "deleted"
	Expired = "expired"
	Purged  = "purged"
	Missed  = "missed" // the cluster no longer knows what has changed, so it may be any secret
)

// Change says that something has happened to a secret. It never has a value.
type Change struct {
	Time      dsv.Time `json:"time"` // when it was seen
	Event     string   `json:"event"`
	Namespace string   `json:"namespace"`
	Key       string   `json:"key,omitempty"`
	Version   uint64   `json:"version,omitempty"`
	Expires   dsv.Time `json:"expires,omitzero"`
	Due       dsv.Time `json:"due,omitzero"`

	// These are empty unless the caller may see the history, and that says who has made the change.
	Author     string `json:"author,omitempty"`
	AuthorName string `json:"author_name,omitempty"`
}

// Exec runs a shell command with the change in its environment, so that no name becomes a part of the command line.
func (c Change) Exec(ctx context.Context, line string, stdout, stderr io.Writer) error {
	shell := ShellCommand(ctx, line)
	shell.Stdout = stdout
	shell.Stderr = stderr
	variables := map[string]string{
		"DSV_WATCH_EVENT":     c.Event,
		"DSV_WATCH_NAMESPACE": c.Namespace,
		"DSV_WATCH_KEY":       c.Key,
		"DSV_WATCH_VERSION":   strconv.FormatUint(c.Version, 10),

		"DSV_WATCH_AUTHOR":      inertInShell(c.Author, runtime.GOOS),
		"DSV_WATCH_AUTHOR_NAME": inertInShell(c.AuthorName, runtime.GOOS),
	}
	for name, value := range variables {
		shell.Env = append(shell.Env, name+"="+value)
	}
	return shell.Run()
}

// inertInShell returns a text for a variable of a shell command. The shell of Windows puts the values of variables into
// the command before it parses that, so there the characters that it would obey become underscores.
func inertInShell(text, goos string) string {
	return strings.Map(func(r rune) rune {
		if goos == "windows" && strings.ContainsRune(`"%!^&|<>()`, r) {
			return '_'
		}
		return r
	}, text)
}

// oneLine returns a name that a node has sent without the characters that would end a line or steer a terminal.
func oneLine(name string) string { return strings.ReplaceAll(output.Sanitize(name), "\n", " ") }

// Watcher follows the changes of a namespace. Call Start, and then Each.
type Watcher struct {
	Client        *client.Client
	Namespace     dsv.Namespace // with Below, the zero one stands for all
	Below         bool
	Inherits      []dsv.Namespace // without Below, as in dsv.EnvironmentOptions
	IsEnvironment bool            // without Below: the changes of its layers count too
	Note          output.NoteFunc
	// OnHidden is called, only with Below, whenever the set of protected prefixes that the watch leaves out has changed.
	OnHidden func(view preflight.Protection, tree string)

	hidden          dsv.Protected
	hiddenCheckedAt time.Time // when findHidden last queried the protected prefixes

	cursor string // of the last answer
}

// Start sets the point from which changes are reported.
func (w *Watcher) Start(ctx context.Context) error {
	if !w.Below && !w.IsEnvironment { // A right to a namespace below this one is not enough.
		if _, err := w.Client.Watch(ctx, w.Namespace, "", nil); err != nil {
			return err
		}
	}
	if _, err := w.poll(ctx); err != nil {
		return err
	}
	return w.findHidden(ctx)
}

// Each calls handle for each change in order, until ctx is done, handle fails, or the cluster refuses the caller.
// It waits out an outage, and then resumes where it stopped.
func (w *Watcher) Each(ctx context.Context, handle func(Change) error) error {
	var unreachable, missed bool
	for ctx.Err() == nil {
		changes, err := w.poll(ctx)
		switch kind := dsv.KindOf(err); {
		case ctx.Err() != nil:
			return nil
		case err == nil:
		case kind == dsv.KindDenied, kind == dsv.KindUnauthenticated, kind == dsv.KindInvalid, dsv.CodeOf(err) == dsv.CodeOtherLayers:
			return err
		case kind == dsv.KindGone && !missed:
			w.cursor = ""
			missed = true
			continue
		default:
			if !unreachable {
				w.Note("dsvctl: %v; trying again", err)
			}
			unreachable = true
			sleep.For(ctx, time.Second)
			continue
		}
		if unreachable {
			w.Note("dsvctl: watching again")
		}
		if missed { // The new watch has already begun, so a caller that now reads all secrets misses no further change.
			changes = append(changes, Change{Time: dsv.Time{Time: time.Now()}, Event: Missed, Namespace: w.Namespace.String()})
		}
		unreachable, missed = false, false
		for _, change := range changes {
			if err := handle(change); err != nil || ctx.Err() != nil {
				return err
			}
		}
		_ = w.findHidden(ctx) // The next poll reports what is wrong with the cluster or the token.
	}
	return nil
}

// findHidden queries the protected prefixes from time to time, since a node silently drops them from a watch.
func (w *Watcher) findHidden(ctx context.Context) error {
	if !w.Below || time.Since(w.hiddenCheckedAt) < RetryInterval {
		return nil
	}
	w.hiddenCheckedAt = time.Now()
	view, err := preflight.FetchProtection(ctx, w.Client)
	if err != nil {
		return err
	}
	if hidden := view.Hidden(w.Namespace.String()); !slices.Equal(hidden, w.hidden) {
		w.hidden = hidden
		w.OnHidden(view, w.Namespace.String())
	}
	return nil
}

// poll makes one request. After an error, the next one asks for the same changes.
func (w *Watcher) poll(ctx context.Context) ([]Change, error) {
	if w.IsEnvironment {
		return w.pollEnvironment(ctx)
	}
	got, err := w.Client.WatchTree(ctx, w.Namespace.String(), w.cursor)
	if err != nil {
		return nil, err
	}
	w.cursor = got.Cursor
	isUnwanted := func(n dsv.Name) bool { return !w.Below && n.Namespace != w.Namespace.String() }
	return changesOf(slices.DeleteFunc(got.Changes, isUnwanted))
}

func (w *Watcher) pollEnvironment(ctx context.Context) ([]Change, error) {
	got, err := w.Client.WatchEnvironment(ctx, w.Namespace, w.Inherits, w.cursor)
	if err != nil {
		return nil, err
	}
	w.cursor = got.Cursor
	changes, err := changesOf(got.Changes)
	if got.Reset {
		changes = append(changes, Change{Time: dsv.Time{Time: time.Now()}, Event: Missed, Namespace: w.Namespace.String()})
	}
	return changes, err
}

func changesOf(names []dsv.Name) (changes []Change, _ error) {
	for _, n := range names {
		if _, err := dsv.ParsePath(n.Namespace, n.Key); err != nil { // A hostile node must not choose what a command gets.
			return nil, dsv.Invalid("", "the node reports a name that is not valid")
		}
		changes = append(changes, Change{
			Time:      dsv.Time{Time: time.Now()},
			Event:     eventOf(n),
			Namespace: n.Namespace,
			Key:       n.Key,
			Version:   n.Version,
			Expires:   n.Expires,
			Due:       n.Due,

			Author:     oneLine(n.LastChange.Author),
			AuthorName: oneLine(n.LastChange.AuthorName),
		})
	}
	return changes, nil
}

func eventOf(n dsv.Name) string {
	switch {
	case !n.Deleted:
		return Changed
	case !n.Expires.IsZero():
		return Expired
	case n.Version == 0:
		return Purged
	}
	return Deleted
}
