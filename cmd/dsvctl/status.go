package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

func statusCommand(a *app) *cobra.Command {
	return a.remote(&cobra.Command{
		Use: "status", Short: "Show the quorum, the nodes, the keepers and the log", Args: args(0, 0),
		Long: `Show the state of the cluster as one node sees it.

Exit codes:
  0  healthy
  2  no node answers
  6  degraded or read-only
  7  unavailable, or all nodes asked are sealed
  8  key at risk: if one more keeper restarts, a node that restarts must be
     unsealed by the key custodians`,
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		s, err := c.Status(cmd.Context())
		if err != nil {
			return err
		}
		if err := a.print(s, func(w io.Writer) { statusTable(w, s) }); err != nil {
			return err
		}
		switch s.State {
		case dsv.Healthy:
			return nil
		case dsv.Degraded, dsv.ReadOnly:
			return exitError(exitDegraded)
		case dsv.KeyAtRisk:
			return exitError(exitKeyAtRisk)
		}
		return exitError(exitUnavailable)
	})
}

func statusTable(w io.Writer, s dsv.Status) {
	row(w, fmt.Sprintf("%s  cluster %s  k=%d n=%d w=%d  reachable %d  margin %d (%s)",
		strings.ToUpper(s.State), s.Cluster, s.K, s.N, s.W, s.Reachable, s.Margin, marginText(s.Margin)))
	for _, why := range s.Why {
		if !slices.Contains(s.Alarms, why) {
			row(w, "  "+why)
		}
	}
	for _, alarm := range s.Alarms {
		row(w, "  ALARM "+alarm)
	}
	for _, warning := range s.Warnings {
		row(w, "  WARNING "+warning)
	}
	logLine(w, s)
	if len(s.Members) > 0 && s.Members[0].People != "" {
		row(w, fmt.Sprintf("people who can open %s: %s", s.Members[0].Node, s.Members[0].People))
	}
	row(w)
	row(w, "NODE", "STATE", "SEALED", "POSITION", "LAG", "SHARDS", "HOLES", "STAGED", "DISK FREE", "RTT", "LAST SEEN", "VERSION", "ADDR")
	for _, m := range s.Members {
		name := string(m.Node)
		if m.Node == s.Node {
			name += "*"
		}
		row(w, name, m.State, yesNo(m.Sealed), count(m.Position%dsv.LogPlaces), count(m.Lag), count(m.Shards), count(m.Holes), count(m.Staged), mebibytes(m.DiskFree), rtt(m.RTT), when(m.LastSeen), m.Software, m.Addr)
	}
	row(w)
	row(w, "KEEPER", "REACHABLE", "HOLDS", "GENERATION", "LAST SEEN", "PROBLEM", "ADDR")
	for _, k := range s.Keepers {
		row(w, string(k.Keeper), yesNo(k.Reachable), yesNo(k.Holds), strconv.FormatUint(k.Generation, 10), when(k.LastSeen), cmp.Or(k.Problem, "-"), k.Addr)
	}
}

// marginText is the margin in words.
func marginText(margin int) string {
	switch {
	case margin > 0:
		return fmt.Sprintf("can lose %d more", margin)
	case margin == 0:
		return "can lose none"
	}
	return fmt.Sprintf("%d too few to read", -margin)
}

// logLine sums up the log and this node's partitions.
func logLine(w io.Writer, s dsv.Status) {
	state := "not available"
	switch {
	case s.Log.Available && s.Log.Good:
		state = "good"
	case s.Log.Available:
		state = "available"
	}
	var behind int64
	for _, p := range s.Partitions {
		if p.End < 0 {
			behind = -1
		} else if behind >= 0 {
			behind += max(0, p.End-1-p.Applied)
		}
	}
	row(w, fmt.Sprintf("log %s  brokers %s  partitions %d  records %s  behind %s  oldest wait %s  void %d  level %d",
		state, strings.Join(s.Log.Brokers, ","), len(s.Partitions), count(s.Log.Records), count(behind), rtt(s.Log.OldestWait), s.Log.Void, s.Level))
	for _, p := range s.Partitions {
		if p.Diverged != "" {
			row(w, fmt.Sprintf("  partition %d stopped: %s", p.Partition, p.Diverged))
		}
	}
}

func mebibytes(n int64) string {
	if n < 0 {
		return "?"
	}
	return strconv.FormatInt(n>>20, 10) + "MiB"
}

func rtt(ms dsv.Millis) string {
	if ms == 0 {
		return "-"
	}
	return strconv.FormatFloat(float64(ms), 'f', 1, 64) + "ms"
}

func shardsCommand(a *app) *cobra.Command {
	return a.remote(&cobra.Command{
		Use: "shards ([NS:]KEY | NS KEY)", Short: "Show who holds a shard of each version of a secret", Args: args(1, 2),
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		p, err := a.path(strings.Join(list, ":"))
		if err != nil {
			return err
		}
		s, err := c.Shards(cmd.Context(), p)
		if err != nil {
			return err
		}
		return a.print(s, func(w io.Writer) {
			row(w, "VERSION", "NODE", "RANK", "STATE", "SHARE SET")
			for _, v := range s.Versions {
				for _, h := range v.Holders {
					row(w, strconv.FormatUint(v.Version, 10), string(h.Node), strconv.Itoa(h.Rank), h.State, v.ShareSet)
				}
			}
		})
	})
}

func operationCommand(a *app) *cobra.Command {
	return a.remote(&cobra.Command{Use: "operation ID", Short: "Tell what became of an operation", Args: args(1, 1)},
		func(cmd *cobra.Command, c *client.Client, list []string) error {
			id, err := dsv.ParseTxID(list[0])
			if err != nil {
				return err
			}
			o, err := c.Operation(cmd.Context(), id)
			if err != nil {
				return err
			}
			return a.print(o, func(w io.Writer) {
				row(w, o.State, string(o.Code))
				for _, r := range o.Results {
					row(w, "version "+strconv.FormatUint(r.Version, 10))
				}
			})
		})
}
