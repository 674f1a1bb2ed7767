package setup

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/logio"
)

// progress says which of the first records have been written. It is kept in a file, so that
// a log that has lost them is noticed and not filled again.
//
// The file says "configured" before the first token is appended. Without a token nobody can
// store a secret, so a log that is lost earlier had none. If a run stops after it wrote a
// record and before it updated the file, the next run finds the record in the log.
type progress string

const (
	begun      progress = ""           // neither file nor token: a partition may lack its CONFIG
	configured progress = "configured" // every partition has its CONFIG
	complete   progress = "complete"   // and the first token is in the log
)

// progress is what the directory remembers. The first token's file is made after
// "configured" is remembered: a directory that has the token and no log.progress
// is of an older version, or lost that file, and its log had its first records.
func (d *Directory) progress() (progress, error) {
	path := d.Layout().progress()
	b, err := textfile.ReadBytes(path, textfile.MaxSize)
	switch p := progress(strings.TrimSpace(string(b))); {
	case errors.Is(err, fs.ErrNotExist) && Exists(d.Layout().AdminToken()):
		return complete, identity.WriteAtomic(path, []byte(complete+"\n"), 0o600)
	case errors.Is(err, fs.ErrNotExist):
		return begun, nil
	case err != nil:
		return begun, failure.File(path, err)
	case p != configured && p != complete:
		return begun, failure.Conflict(path, "must say "+string(configured)+" or "+string(complete))
	default:
		return p, nil
	}
}

// reached writes p to the progress file, if there is one and it does not say so already.
func (w *logInit) reached(p progress) error {
	if w.progressAt == "" || w.before == complete || w.before == p {
		return nil
	}
	return identity.WriteAtomic(w.progressAt, []byte(p+"\n"), 0o600)
}

// checkTopics refuses a log that had its first records and now lacks a topic. It must run
// before the topics are made, since that would make an empty one.
func (w *logInit) checkTopics(ctx context.Context, cfg commitlog.Config) error {
	if w.before == begun {
		return nil
	}
	l, err := commitlog.Open(ctx, cfg)
	if err == nil {
		return l.Close()
	}
	wrong, ok := errors.AsType[*commitlog.SettingsError](err)
	if !ok {
		return failure.Log("topics", err)
	}
	if topic := wrong.Missing(); topic != "" {
		return failure.LogGone("topic " + topic + " is missing")
	}
	return nil // commitlog.Init corrects or reports other settings
}

// checkRecords refuses a log that has lost one of its first records.
func (w *logInit) checkRecords(found *logio.Survey) error {
	t, partitions := &w.access.Topology, len(found.Configured)
	if found.Configured[commitlog.Control] {
		partitions--
	}
	switch {
	case w.before != begun && partitions < t.Log.Partitions:
		return failure.LogGone("topic " + t.TopicPrefix() + ".log is empty or lacks its first records")
	case w.before == complete && found.Founder == "":
		return failure.LogGone("topic " + t.TopicPrefix() + ".control is empty or lacks its first records")
	}
	return nil
}
