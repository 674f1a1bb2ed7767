package health

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// settleTime is how long a finding must last to be logged, unless it is an alarm. It hides brief conditions, such as a
// missing shard that is about to arrive.
const settleTime = 1500 * time.Millisecond

// Journal logs one line when a kind of finding begins, one when its subject or severity changes, and one when it ends.
// An effect gets no lines of its own, unless it was logged before its cause was known. A Journal is for one goroutine.
type Journal struct {
	Log     *slog.Logger
	ongoing map[string]dsv.Finding // by id
}

// Write logs how the findings differ from those of the calls before.
func (j *Journal) Write(findings []dsv.Finding) {
	if j.ongoing == nil {
		j.ongoing = map[string]dsv.Finding{}
	}
	present := map[string]bool{}
	for _, f := range findings {
		repeated := present[f.ID]
		present[f.ID] = true
		_, isOpen := j.ongoing[f.ID]
		settled := f.Alarm || time.Since(f.Since.Time) >= settleTime
		if !repeated && (isOpen || settled && f.CausedBy == "") {
			j.logChange(f)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(j.ongoing)) {
		if f := j.ongoing[id]; !present[id] {
			j.logLine("finding ends", f, "lasted", time.Since(f.Since.Time).Round(time.Second).String())
			delete(j.ongoing, id)
		}
	}
}

func (j *Journal) logChange(f dsv.Finding) {
	message := "finding begins"
	if before, isOpen := j.ongoing[f.ID]; isOpen {
		if before.Subject == f.Subject && before.Severity == f.Severity && before.CausedBy == f.CausedBy {
			return
		}
		message = "finding changes"
		f.Since = before.Since
	}
	j.ongoing[f.ID] = f
	if f.CausedBy != "" {
		j.logLine(message, f, "caused_by", f.CausedBy)
		return
	}
	if f.ID == SecretsExposed.id { // Its text names namespaces, which stay out of the log.
		f.Text = "stolen nodes hold many shards of some secrets"
	}
	j.logLine(message, f, "severity", f.Severity, "cause", f.Text, "next", f.Next, "runbook", f.Runbook)
}

// logLine logs one line about a finding. The end of a finding has the same level as its beginning, so that no filter
// shows only one of them.
func (j *Journal) logLine(message string, f dsv.Finding, attrs ...any) {
	level := slog.LevelWarn
	if f.Severity == Notice.name() {
		level = slog.LevelInfo
	}
	j.Log.With("finding", f.ID).Log(context.Background(), level, message, attrs...)
}
