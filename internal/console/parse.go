package console

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"
	_ "time/tzdata" // A node's image and Windows have no list of zones.

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// ParsePath, followed by a name, is where the pages post a text to have it parsed. The program that serves the pages
// answers by itself, so dsvctl ui sends such a text to no node.
const ParsePath = Path + "parse/"

// MaxParseBody is the size of the largest body that [Parse] takes.
const MaxParseBody = 1 << 20

// Parse answers a request to ParsePath with JSON. Both body and answer may hold values, and the caller wipes them. No
// error quotes the body.
func Parse(name string, body []byte) ([]byte, error) {
	if len(body) > MaxParseBody {
		return nil, dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, "the text is larger than 1 MiB")
	}
	if format, isFile := strings.CutPrefix(name, "file."); isFile {
		return parseFile(format, body)
	}
	switch name {
	case "time":
		return parseTime(body)
	case "selector":
		return matchSelector(body)
	case "value":
		return checkValue(body)
	}
	return nil, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no such parser")
}

var errMalformed = dsv.Invalid("body", "is not JSON, or has a malformed field")

// checkValue takes a key, a line end and a value. It refuses another tool's ciphertext or pointer.
func checkValue(body []byte) ([]byte, error) {
	key, value, _ := bytes.Cut(body, []byte("\n"))
	if detail := (foreign.Guard{}).Fault(string(key), value); detail != "" {
		return nil, dsv.Invalid("", "the value "+detail+" in dsvctl secret put")
	}
	return []byte("{}"), nil
}

// parseTime reads a time in the browser's zone.
func parseTime(body []byte) ([]byte, error) {
	var q struct {
		Text, Zone string
		Future     bool
	}
	if json.Unmarshal(body, &q) != nil {
		return nil, errMalformed
	}
	direction := parse.Past
	if q.Future {
		direction = parse.Future
	}
	read := parse.Time
	zone, err := time.LoadLocation(q.Zone)
	if err != nil || q.Zone == "" { // Another zone would give a wrong time, so the text must name its own.
		zone = time.UTC
		read = parse.ZonedTime
	}
	t, err := read(q.Text, time.Now().In(zone), direction)
	if err != nil {
		return nil, dsv.Invalid("", err.Error())
	}
	return json.Marshal(map[string]dsv.Time{"time": {Time: t}})
}

// matchSelector says for each set of labels whether a selector finds it. A text that is no selector finds none, since
// the pages' filter also takes other texts.
func matchSelector(body []byte) ([]byte, error) {
	var q struct {
		Text   string
		Labels []map[string]string
	}
	if json.Unmarshal(body, &q) != nil {
		return nil, errMalformed
	}
	matches := make([]bool, len(q.Labels))
	if selector, err := parse.ParseSelector(q.Text); err == nil {
		for i, labels := range q.Labels {
			matches[i] = selector.Matches(labels)
		}
	}
	return json.Marshal(map[string][]bool{"matches": matches})
}
