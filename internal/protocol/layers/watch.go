package layers

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// Watcher watches single namespaces.
type Watcher interface {
	Records

	// Watch waits a while for changes after an earlier result. Without one, it returns at once. A change of the
	// namespace's list ends the wait too, with a later Position.
	Watch(ctx context.Context, ns dsv.Namespace, before *dsv.Changes) (dsv.Changes, error)
}

var errCursor = dsv.Invalid("cursor", "is not one that the watch of an environment has returned")

// Watch waits a while for a change in any layer of ns, or of its list. Without a cursor, it returns at once.
func Watch(ctx context.Context, w Watcher, ns dsv.Namespace, given []dsv.Namespace, cursor string) (dsv.EnvironmentChanges, error) {
	st, err := stackOf(ctx, w, ns, given, time.Time{})
	if err != nil {
		return dsv.EnvironmentChanges{}, err
	}
	out := dsv.EnvironmentChanges{Changes: []dsv.Name{}, Layers: st.layers}
	marks, err := parseCursor(cursor, st.layers)
	if err != nil {
		return dsv.EnvironmentChanges{}, err
	}
	if marks == nil {
		out.Reset = cursor != ""
		return begin(ctx, w, out)
	}
	last := marks[len(marks)-1].Position
	if err := await(ctx, w, st.layers, marks); err != nil {
		return dsv.EnvironmentChanges{}, err
	}
	if marks[len(marks)-1].Position != last {
		if st, err = stackOf(ctx, w, ns, given, time.Time{}); err != nil {
			return dsv.EnvironmentChanges{}, err
		}
	}
	if !slices.Equal(st.layers, out.Layers) {
		out.Layers = st.layers
		out.Reset = true
		return begin(ctx, w, out)
	}
	for i, mark := range marks {
		for _, name := range mark.Changes {
			name.Namespace = st.layers[i].String()
			out.Changes = append(out.Changes, name)
		}
	}
	out.Cursor = formatCursor(st.layers, marks)
	return out, nil
}

// begin gives out the cursor from which its layers are watched.
func begin(ctx context.Context, w Watcher, out dsv.EnvironmentChanges) (_ dsv.EnvironmentChanges, err error) {
	marks := make([]dsv.Changes, len(out.Layers))
	for i, layer := range out.Layers {
		if marks[i], err = w.Watch(ctx, layer, nil); err != nil {
			return dsv.EnvironmentChanges{}, err
		}
	}
	out.Cursor = formatCursor(out.Layers, marks)
	return out, nil
}

// await watches all layers until one has news, or fails. It advances the marks of those that have answered by then.
func await(ctx context.Context, w Watcher, layers []dsv.Namespace, marks []dsv.Changes) (first error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		group sync.WaitGroup
		end   sync.Once
	)
	for i, layer := range layers {
		group.Go(func() {
			got, err := w.Watch(ctx, layer, &marks[i])
			hasNews := len(got.Changes) > 0 || got.Position != marks[i].Position
			if err == nil {
				marks[i] = got
			}
			if err != nil || hasNews {
				end.Do(func() { first = err })
				cancel()
			}
		})
	}
	group.Wait()
	return first
}

// A cursor has a hash of the layers, and then for each a position and the time up to which expiries were reported.

func formatCursor(layers []dsv.Namespace, marks []dsv.Changes) string {
	parts := []string{hashOf(layers)}
	for _, mark := range marks {
		parts = append(parts, fmt.Sprintf("%s.%d", mark.Position, mark.AsOf.UnixMicro()))
	}
	return strings.Join(parts, "_")
}

// parseCursor returns nil for the empty cursor, and for that of other layers.
func parseCursor(cursor string, layers []dsv.Namespace) (marks []dsv.Changes, _ error) {
	if cursor == "" {
		return nil, nil
	}
	parts := strings.Split(cursor, "_")
	for _, part := range parts[1:] {
		mark, ok := parseMark(part)
		if !ok {
			return nil, errCursor
		}
		marks = append(marks, mark)
	}
	switch {
	case len(marks) == 0:
		return nil, errCursor
	case parts[0] != hashOf(layers):
		return nil, nil
	case len(marks) != len(layers):
		return nil, errCursor
	}
	return marks, nil
}

// ListPosition returns the position up to which a cursor has seen the list of layers, which lies in the last of them.
func ListPosition(cursor string) (_ dsv.Position, ok bool) {
	mark, ok := parseMark(cursor[strings.LastIndex(cursor, "_")+1:])
	return mark.Position, ok
}

func parseMark(text string) (_ dsv.Changes, ok bool) {
	positionText, asOfText, _ := strings.Cut(text, ".")
	position, positionErr := dsv.ParsePosition(positionText)
	asOf, asOfErr := strconv.ParseInt(asOfText, 10, 64)
	return dsv.Changes{Position: position, AsOf: dsv.TimeOf(asOf)}, positionErr == nil && asOfErr == nil && asOf > 0
}

func hashOf(layers []dsv.Namespace) string {
	sum := sha256.Sum256([]byte(Join(layers)))
	return fmt.Sprintf("%x", sum[:8])
}
