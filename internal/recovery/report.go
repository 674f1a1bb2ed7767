package recovery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// Report describes what a node has applied. It names a partition by its index in Starts; see PartitionAt. ReadToEnd,
// Starts, the undecided changes, Damaged, Outvoted and NotStarted are set only if Follows is false.
type Report struct {
	Level      format.Level `json:"level"`      // of the records that the node understands
	Generation int          `json:"generation"` // of the log that it follows
	Epoch      uint64       `json:"epoch"`      // of the CONFIG that it has read in the control topic
	Follows    bool         `json:"follows"`    // it reads that log, or may do so again
	InSync     bool         `json:"whole"`      // it has all its shards, as far as it has read: see Client.FreshReport
	Missing    int          `json:"lacks"`      // shards that it knows to be missing
	Restored   bool         `json:"restored"`   // it was restored from a backup, and waits for a rebuilt log

	// BackupTime is the Header.Time of that backup, in microseconds.
	BackupTime int64 `json:"backup_us,omitzero"`

	// ReadToEnd lists the partitions that the node has read to the end of a closed log.
	ReadToEnd []int `json:"ends"`
	// Starts has the next offset and the snapshot's checksum of each partition, and last those of the control topic. A
	// rebuilt log can start from these.
	Starts []meta.LogStart `json:"places"`

	Undecided   []string `json:"undecided"`    // secrets with a staged change whose outcome the node does not know
	UndecidedIn []string `json:"undecided_in"` // the transaction of each
	Unlisted    int      `json:"unlisted"`     // how many more such changes there are

	// Configs are all CONFIG records that the node has accepted, in order.
	Configs [][]byte `json:"configs"`
	// Damaged are the partitions in which the log has lost records that the node has applied.
	Damaged []int `json:"damaged"`
	// Outvoted has the starts that k other members have contradicted. Starts has a zero value for these.
	Outvoted map[int]meta.LogStart `json:"outvoted"`
	// NotStarted lists the partitions in which the node has not read the first CONFIG of its log.
	NotStarted []int `json:"unopened"`
	// Error says why the node has refused the request, or could not answer it.
	Error string `json:"error"`
	// Denied says that Error is about the token with which the request is signed.
	Denied bool `json:"denied,omitzero"`

	Brokers []string `json:"brokers"`           // see Client.NextLog
	Topics  string   `json:"topics"`            // the prefix of the topics on Brokers
	Managed []string `json:"managed,omitempty"` // the topic settings that the node leaves to Brokers
	// MissingKeepers is how many more keepers must hold the node's root key before it restarts for a rebuilt log.
	MissingKeepers int `json:"lacks_keepers"`

	Advice Advice `json:"advice,omitzero"` // see Client.Advise

	// Clock is the node's time when it sent the report, in microseconds.
	Clock int64 `json:"clock_us,omitempty"`
	// ClockLead is how far Clock was ahead of the receiver's clock.
	ClockLead time.Duration `json:"-"`
}

// PartitionAt returns the partition at index i of Report.Starts, in a log with the given number of partitions.
func PartitionAt(i, partitions int) dsv.Partition {
	if i == partitions {
		return commitlog.Control
	}
	return dsv.Partition(i)
}

// sanitize makes the texts of a report safe for the operator's terminal.
func (r *Report) sanitize() {
	r.Error = printableLine(r.Error)
	r.Topics = printableLine(r.Topics)
	for _, list := range [][]string{r.Undecided, r.Brokers} {
		for i := range list {
			list[i] = printableLine(list[i])
		}
	}
}

// printableLine cuts s to 1,000 characters, and replaces line breaks and other control characters with spaces.
func printableLine(s string) string {
	return strings.Map(func(c rune) rune {
		if unicode.IsPrint(c) {
			return c
		}
		return ' '
	}, fmt.Sprintf("%.1000s", s))
}

// Report returns what this node has applied.
func (s *Source) Report() (Report, error) {
	r := Report{Level: format.Newest, Follows: s.Host.Follows()}
	if s.Replica != nil {
		r.InSync = s.Replica.InSync()
		r.MissingKeepers = s.Replica.MissingKeepers()
	}
	err := store.View(context.Background(), s.Store, func(tx store.Txn) error {
		if err := s.reportSummary(tx, &r); err != nil {
			return err
		}
		if r.Follows { // Nobody needs the starts of a serving node, and they would take a scan of all its metadata.
			return nil
		}
		return s.reportPartitions(tx, &r)
	})
	r.Clock = time.Now().UnixMicro()
	return r, err
}

// reportSummary sets the fields of r that concern the whole store.
func (s *Source) reportSummary(tx store.Txn, r *Report) error {
	g, err := state.ReadGeneration(tx)
	if err != nil {
		return err
	}
	r.Generation = g.Number
	r.Restored = g.Restored
	r.BackupTime = g.BackupTime
	if !g.Complete && !g.Restored {
		return errors.New("this node has only a part of a state: it has begun to take the state of another log")
	}

	configs, err := control.Configs(tx)
	if err != nil {
		return err
	}
	r.Configs = meta.WriteChain(configs)
	if r.InSync { // tx may show a newer CONFIG, which has made the node a holder of more shards.
		r.InSync = s.Replica.Config().Epoch >= uint64(len(configs)) && s.Replica.InSync()
	}
	r.Missing, err = state.CountMissing(tx)
	if err != nil {
		return err
	}
	conf, _, err := meta.ReadConfig(tx, commitlog.Control)
	r.Epoch = conf.Epoch
	return err
}

// reportPartitions sets the fields of r that a rebuild of the log needs.
func (s *Source) reportPartitions(tx store.Txn, r *Report) (err error) {
	r.Undecided, r.UndecidedIn, r.Unlisted, err = state.Undecided(tx)
	if err != nil {
		return err
	}
	r.Outvoted = map[int]meta.LogStart{}
	for i := range s.Partitions + 1 {
		p := PartitionAt(i, s.Partitions)
		conf, _, err := meta.ReadConfig(tx, p)
		if err != nil {
			return err
		}
		if conf.Closed && conf.Generation == r.Generation {
			r.ReadToEnd = append(r.ReadToEnd, i)
		}
		if conf.Generation < r.Generation {
			r.NotStarted = append(r.NotStarted, i)
		}
		start, err := state.LogStartOf(tx, p)
		if err != nil {
			return err
		}
		var stop state.Stop
		if s.Replica != nil {
			stop = s.Replica.StopOf(p)
		}
		if stop.Reason == state.Outvoted {
			r.Outvoted[i] = start
			start = meta.LogStart{} // No rebuild may take this snapshot as one that counts.
		}
		r.Starts = append(r.Starts, start)
		if stop.Reason == state.RecordsLost {
			r.Damaged = append(r.Damaged, i)
		}
	}
	return nil
}
