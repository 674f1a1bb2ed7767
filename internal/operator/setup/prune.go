package setup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/recovery"
)

// Pruning has the operator's choices for PruneLog.
type Pruning struct {
	Newest bool // go on although nodes are silent
	All    bool // also delete the logs that are in use
	// Confirm gets the topics before any is deleted, and can refuse with an error.
	Confirm func(topics []string) error
}

// PruneLog deletes the topics of all logs but the newest complete one and those that some node follows. It deletes
// nothing unless k nodes answer, because the log may then be the only other copy of their state.
func (r *Runner) PruneLog(ctx context.Context, key ed25519.PrivateKey, how Pruning) error {
	if r.restoring() {
		return conflict(r.Dir, "is the directory of an unfinished restore, so any topics belong to another cluster. Nothing was deleted")
	}
	w, err := r.logWork()
	if err != nil {
		return err
	}
	defer w.Key.Wipe()
	cfg, err := w.logConfig(ctx)
	if err != nil {
		return err
	}
	admin, err := commitlog.NewAdmin(cfg)
	if err != nil {
		return err
	}
	defer admin.Close()

	// The topics are listed first, so that none of a rebuild that begins meanwhile is among them.
	asking, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	topics, err := admin.Topics(asking)
	if err != nil {
		return logError("topics", err)
	}
	followers, err := r.followers(ctx, key, how.Newest)
	if err != nil {
		return err
	}
	if !how.All {
		newest, err := newestComplete(ctx, cfg, w)
		if err != nil {
			return err
		}
		r.spareLogsInUse(topics, followers, newest)
	}
	if len(topics) == 0 {
		r.say("log   there is no topic to delete")
		return nil
	}

	generations := slices.Sorted(maps.Keys(topics))
	var names []string
	for _, generation := range generations {
		names = append(names, topics[generation]...)
	}
	if err := how.Confirm(names); err != nil {
		return err
	}
	if err := r.retireGenerations(generations, cfg.Generation); err != nil {
		return err
	}
	return r.deleteTopics(ctx, admin, names, how.All)
}

// followers returns the nodes that have answered, by the generation of the log that they follow.
func (r *Runner) followers(ctx context.Context, key ed25519.PrivateKey, skipSilent bool) (map[int][]*reported, error) {
	nodes, err := r.nodes(key)
	if err != nil {
		return nil, err
	}
	followers := map[int][]*reported{}
	var silent []*reported
	for _, n := range askOnce(ctx, nodes, 0, (*recovery.Node).Report) {
		if n.err != nil {
			r.say("%s  %v", n.ID, n.err)
			silent = append(silent, n)
			continue
		}
		followers[n.Generation] = append(followers[n.Generation], n)
	}
	next := "Start them, or add --newest if they cannot start"
	tooFew := len(nodes)-len(silent) < r.t.Quorum.K
	if tooFew {
		next = fmt.Sprintf("Start and unseal at least %d nodes", r.t.Quorum.K)
	}
	if tooFew || len(silent) > 0 && !skipSilent {
		return nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
			fmt.Sprintf("nothing was deleted, because these nodes do not tell which log they follow: %s. %s", ids(silent), next))
	}
	return followers, nil
}

// newestComplete returns the newest complete generation. It overlooks later topics with wrong settings, since no node
// can follow those, and they may be the reason for the command.
func newestComplete(ctx context.Context, cfg commitlog.Config, w *logWork) (int, error) {
	newest, err := recovery.Newer(ctx, cfg, w.known)
	if _, wrong := errors.AsType[*commitlog.SettingsError](err); wrong {
		return newest, nil
	}
	return newest, logError("topics", err)
}

// spareLogsInUse takes out of topics the newest generation and those with followers.
func (r *Runner) spareLogsInUse(topics map[int][]string, followers map[int][]*reported, newest int) {
	delete(topics, newest)
	for _, generation := range slices.Sorted(maps.Keys(followers)) {
		for _, topic := range topics[generation] {
			r.say("log   the topic %s stays, because it is still followed by %s", topic, ids(followers[generation]))
		}
		delete(topics, generation)
	}
}

// retireGenerations notes the numbers of topics that are about to go, so that no rebuild uses one of them again.
func (r *Runner) retireGenerations(generations []int, newest int) error {
	b := &rebuild{dir: r}
	used, err := b.usedGeneration()
	if err != nil {
		return err
	}
	for _, generation := range generations {
		if generation <= newest+recovery.Ahead { // No rebuild would get as far as a higher one.
			used = max(used, generation)
		}
	}
	return b.saveUsedGeneration(used)
}

func (r *Runner) deleteTopics(ctx context.Context, admin *commitlog.Admin, topics []string, all bool) error {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	for _, topic := range topics {
		if err := admin.DeleteTopic(ctx, topic); err != nil {
			return logError(topic, err)
		}
		r.say("log   deleted the topic %s", topic)
	}
	if all {
		r.say("The cluster has no log now. Stop no node, and run dsvctl log rebuild --dir %s --with OPERATOR_KEY", ShellWord(r.Dir))
	}
	return nil
}
