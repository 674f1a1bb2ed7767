package v1

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/dsvault/dsv"
)

// watch is GET …/watch. It streams server-sent events, or sends only the next changes to a caller who
// prefers JSON.
func (c call) watch() error {
	o, err := listOptions(c, "prefix", dsv.ParseKey)
	if err != nil {
		return err
	}
	from, err := c.watchFrom()
	if err != nil {
		return err
	}
	longPoll := wantsLongPoll(c.Header("Accept"))
	asOf, err := c.watchAsOf(from != nil && !longPoll)
	if err != nil {
		return err
	}
	var stream eventStream
	for {
		got, err := c.Gateway.Watches.Watch(c.Context(), c.Session, c.Path.NS, o.Prefix, from, asOf)
		if err != nil {
			return err
		}
		if err := c.checkAfterWait(); err != nil {
			return err
		}
		if longPoll {
			c.setPosition(got.Position, 0, false)
			return c.json(http.StatusOK, got)
		}
		c.BeginChunk(mediaEvents)
		for _, name := range got.Changes {
			b, _ := json.Marshal(name) // Plain fields always encode.
			fmt.Fprintf(c.W, "data: %s\n\n", b)
		}
		stream.writeID(c.W, got.Position.String(), len(got.Changes) > 0)
		if !c.EndChunk() {
			return nil
		}
		from = &got.Position
		asOf = got.AsOf.Time
	}
}

// minHeartbeat is how long an idle stream is silent at least. It then repeats its id after every second wait, which is
// still within the read timeouts of common clients and proxies.
const minHeartbeat = 3 * time.Second

// eventStream remembers the last id of a stream of server-sent events.
type eventStream struct {
	id     string
	sentAt time.Time
}

// writeID ends an event, unless it would only repeat a recent id. The id comes last: a client that has it has all changes.
func (s *eventStream) writeID(w io.Writer, id string, hasData bool) {
	if !hasData && id == s.id && time.Since(s.sentAt) < minHeartbeat {
		return
	}
	fmt.Fprintf(w, "id: %s\n\n", id)
	*s = eventStream{id: id, sentAt: time.Now()}
}

// watchTree is GET /v1/ns/watch.
func (c call) watchTree() error {
	o, err := listOptions(c, "below", dsv.ParseNamespace)
	if err != nil {
		return err
	}
	got, err := c.Gateway.Watches.WatchTree(c.Context(), c.Session, o.Prefix, c.query.Get("cursor"))
	if err != nil {
		return err
	}
	return c.reply(got, c.checkAfterWait())
}

// checkAfterWait fails if the client has left, the node was sealed, or the token has expired or been revoked meanwhile.
func (c call) checkAfterWait() error {
	if err := c.R.Context().Err(); err != nil {
		return err
	}
	if err := c.CheckSeal(); err != nil {
		return err
	}
	return c.Authenticate()
}

// watchFrom returns the log offset after which changes are wanted, or nil for "from now on".
func (c call) watchFrom() (*dsv.Position, error) {
	text := cmp.Or(c.R.Header.Get("Last-Event-Id"), c.query.Get("from"))
	if text == "" {
		return nil, nil
	}
	from, err := dsv.ParsePosition(text)
	if err != nil {
		return nil, dsv.Invalid("from", "is not PARTITION:OFFSET")
	}
	return &from, nil
}

// watchAsOf returns the instant after which expiries are wanted, or zero for "from now on". It is a header because
// older nodes refuse unknown parameters. A client that resumes a stream cannot send it, and so gets all expired secrets
// once more.
func (c call) watchAsOf(resumesStream bool) (time.Time, error) {
	if text := c.Header("Dsv-As-Of"); text != "" {
		return parseTime("DSV-As-Of", text)
	}
	if resumesStream {
		return time.Unix(0, 0), nil
	}
	return time.Time{}, nil
}
