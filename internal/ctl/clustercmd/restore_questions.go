package clustercmd

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/rebuild"
)

// confirm asks the user before a restore changes its first machine.
func (o *restoreOptions) confirm(hosts []string) error {
	if !o.Practice {
		o.app.Note("IF THE OLD CLUSTER STILL RUNS, stop here and add --practice. Otherwise it could accept what you sign for this one.")
	}
	if !o.question.IsTyped() { // A restore overwrites no data, and --keep-token confirms its revocations.
		return nil
	}
	return o.question.Ask(o.Dir, "this puts the backups and the keys of %s on %s", o.Dir, strings.Join(hosts, ", "))
}

// withQuestions returns the choices for the log rebuild. The user is asked for those that no flag has made.
func (o *restoreOptions) withQuestions(ctx context.Context) rebuild.Options {
	how := o.how
	if !o.question.IsTyped() {
		return how
	}
	if len(how.Keep) == 0 {
		how.AskKeep = func(tokens []rebuild.BackupToken) ([]string, error) { return o.askKeep(ctx, tokens) }
	}
	if len(how.Trust) == 0 {
		how.AskTrust = func() ([]string, error) { return o.askTrust(ctx) }
	}
	return how
}

// askKeep asks which tokens stay valid. It offers no default, since nothing undoes a revocation.
func (o *restoreOptions) askKeep(ctx context.Context, tokens []rebuild.BackupToken) ([]string, error) {
	if len(tokens) == 0 {
		return nil, nil
	}
	all := lists.Map(tokens, func(t rebuild.BackupToken) string { return t.ID })
	o.app.Note("Tokens that you do not keep are revoked for good. Do not keep any that was revoked after the backups, or sent to a compromised node.")
	for {
		answer, err := cmdutil.AskLine(ctx, o.app, "Which tokens stay valid? Type their ids, or all, or none: ")
		ids := strings.FieldsFunc(answer, func(r rune) bool { return strings.ContainsRune(`, "`, r) })
		unknown := slices.IndexFunc(ids, func(id string) bool { return !slices.Contains(all, id) })
		switch {
		case err != nil, answer == rebuild.KeepNone:
			return nil, err
		case answer == "all":
			return all, nil
		case unknown >= 0: // The note does not quote the word, which may be a whole token.
			o.app.Note("Word %d of your answer is not an id from the list.", unknown+1)
		case len(ids) > 0:
			return ids, nil
		}
	}
}

func (o *restoreOptions) askTrust(ctx context.Context) ([]string, error) {
	nodes := lists.Map(o.Restore, func(b backupset.Backup) string { return string(b.Node) })
	o.app.Note("A forged backup could destroy any secret. If you answer no, the restore continues only if the backups confirm each other.")
	for {
		answer, err := cmdutil.AskLine(ctx, o.app, "Are you sure that nobody has forged the backups of "+strings.Join(nodes, ", ")+"? Type yes or no: ")
		switch {
		case err != nil, answer == "no":
			return nil, err
		case answer == "yes":
			return nodes, nil
		}
	}
}
