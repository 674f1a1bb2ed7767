// Package fail makes a process fail at its fail points. Only the programs that `make failpoints` builds have it.
package fail

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"time"

	"github.com/dsvault/dsv/internal/base/hook"
)

// Sleep is twice the time that a transaction lives.
const Sleep = 20 * time.Second

// limits are lower than those of a release.
var limits = map[hook.Limit]int64{
	hook.ClearBatch:      2,                       // Five versions are cleared in three steps.
	hook.CheckpointStall: int64(10 * time.Second), // A checkpoint whose writer has ended is given up sooner.
	hook.Ballast:         1 << 20,                 // Hundreds of nodes need less room.
}

func init() {
	if !hook.Enabled { // The program that plays the cases imports this package too.
		return
	}
	hook.Attach(func(h *hook.Handlers) {
		h.FailPoint = reach
		h.WrapFsync = wrapFsync
		h.Override = lower
		h.ShowNewestDigest = true
	})
}

func lower(l hook.Limit, value int64) int64 {
	if limit, ok := limits[l]; ok {
		return min(limit, value)
	}
	return value
}

// File arms a point of the node with this configuration file, for one hit. It holds a name that ends with "/" and the action.
func File(config string, p hook.Point) string { return config + "." + string(p) }

// reach handles a fail point, and reports whether its action is to be dropped.
func reach(p hook.Point, details ...any) (drop bool) {
	if writes, isStep := Steps[p]; isStep {
		return Step(writes(details)...)
	}
	switch p {
	case hook.BeforeSync:
		return stages(details[0].(map[string][]byte)) && hit(p)
	case hook.BeforeResponse, hook.AfterResponse:
		return hitResponse(p, details[0].(http.ResponseWriter))
	}
	return hit(p)
}

// hitResponse is hit for the points around a response, where a drop closes the connection.
func hitResponse(p hook.Point, w http.ResponseWriter) (drop bool) {
	if p == hook.AfterResponse {
		w.(http.Flusher).Flush()
	}
	if !hit(p) {
		return false
	}
	if conn, _, err := w.(http.Hijacker).Hijack(); err == nil {
		_ = conn.Close()
	}
	return true
}

// hit does what the point is armed with. It reports whether the step is to be dropped.
func hit(p hook.Point) bool {
	file := File(os.Args[len(os.Args)-1], p)
	name, err := os.ReadFile(file)
	if err != nil || os.Remove(file) != nil { // of two goroutines only one removes it
		return false
	}
	return act(string(name))
}

func act(name string) (drop bool) {
	fmt.Fprintf(os.Stderr, "hit %s\n", name)
	action := path.Base(name)
	switch action {
	case "exit":
		os.Exit(9)
	case "panic":
		panic("at a fail point")
	case "sleep":
		time.Sleep(Sleep)
		fmt.Fprintf(os.Stderr, "woke %s\n", name)
	}
	return action == "drop"
}

// stages reports whether the rows of a store transaction have that of a staged write.
func stages(rows map[string][]byte) bool {
	for key, value := range rows {
		if len(key) > 2 && key[:2] == "rx" && value != nil {
			return true
		}
	}
	return false
}
