package setup

import (
	"context"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/recovery"
)

// practiceNote is the word by which dsvctl restore tells the rebuild of a practice. No node can have it as its id.
const practiceNote = "PRACTICE"

// RefusePractice returns the error of a command that would sign a change for a practice cluster.
func RefusePractice() error {
	return dsv.E(dsv.KindConflict, dsv.CodeAdministration, "this cluster was restored for practice, so nothing was signed: "+
		"the live cluster could accept the same change. See docs/operate/restore.md#practise")
}

// checkStillPractice keeps a repeated dsvctl restore from dropping the mark.
func (r *Runner) checkStillPractice() error {
	if !r.Practice && r.restoreNoted(practiceNote) {
		return r.errPractice()
	}
	return nil
}

func (r *Runner) errPractice() error {
	return conflict(r.Dir, "was made for practice: add --practice, or restore into a new directory")
}

func (r *Runner) tellPractice() {
	if r.Practice {
		r.say("THIS IS A PRACTICE. After step 3, dsvctl signs no change for this cluster, and it gives no backups. " +
			"Leave out step 4, and give the keys below to nobody.")
		return
	}
	r.say("IF THE OLD CLUSTER STILL RUNS, first repeat this command with --practice. " +
		"Otherwise that cluster could accept what you sign for this one.")
}

// checkOwnKafka keeps a restore away from the topics of its original. Nothing tells whether that is lost or only stopped.
func checkOwnKafka(ctx context.Context, cfg commitlog.Config) error {
	topics, err := recovery.Occupied(ctx, cfg)
	if err != nil || len(topics) == 0 {
		return logError("topics", err)
	}
	return conflict("Kafka", "has the topics "+strings.Join(topics, ", ")+" of a cluster that may be live, so nothing was done. "+
		"Restore with another Kafka or another topic_prefix: see docs/runbooks/restore-refused.md")
}
