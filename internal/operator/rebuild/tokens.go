package rebuild

// This file decides which tokens of the backups outlast a restore.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// The words that Options.Keep can have in place of ids.
const (
	KeepNone = "none" // All tokens are revoked.
	KeepList = "list" // The tokens are shown, and nothing is changed.
)

// Lists reports whether the rebuild only shows the tokens.
func (how Options) Lists() bool { return slices.Equal(how.Keep, []string{KeepList}) }

// BackupToken is a token that can outlast a restore.
type BackupToken struct {
	ID string
	// Text has the id, the name and the rights in one line that is safe to print.
	Text string
}

// backupTokens is what the backups say of their tokens. Any row may be forged.
type backupTokens struct {
	rows      map[dsv.NodeID]map[string]string // of the active tokens, by node and id
	revokedAt map[string]dsv.NodeID            // by id
}

func readBackupTokens(ctx context.Context, nodes []*reported) (backupTokens, error) {
	all := backupTokens{rows: map[dsv.NodeID]map[string]string{}, revokedAt: map[string]dsv.NodeID{}}
	for _, n := range nodes {
		all.rows[n.ID] = map[string]string{}
		err := n.snapshot(ctx, commitlog.Control, func(chunk *metapb.Chunk) error {
			for _, row := range chunk.GetRows() {
				if id, revoked := control.RevokedTokenID(row.GetKey()); revoked {
					all.revokedAt[id] = n.ID
				}
				if id, active := control.ActiveTokenID(row.GetKey()); active {
					all.rows[n.ID][id] = string(row.GetValue())
				}
			}
			return nil
		})
		if err != nil {
			return all, fmt.Errorf("the tokens of %s: %w", n.ID, err)
		}
	}
	return all, nil
}

// keepable returns the tokens that k backups have alike and none has as revoked, and the number of all others.
func (all backupTokens) keepable(k int) (tokens []BackupToken, others int) {
	witnesses := map[rowText]int{}
	seen := map[string]bool{}
	agreed := map[string]string{}
	for _, rows := range all.rows {
		for id, row := range rows {
			seen[id] = true
			witnesses[rowText{id, row}]++
			if witnesses[rowText{id, row}] >= k && all.revokedAt[id] == "" {
				agreed[id] = row
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(agreed)) {
		tokens = append(tokens, BackupToken{ID: id, Text: describeToken(id, agreed[id])})
	}
	return tokens, len(seen) - len(agreed)
}

// listTokens shows and returns the tokens that can be kept. They do not depend on which backups are trusted.
func (b *rebuild) listTokens(ctx context.Context, nodes []*reported, newest bool) ([]BackupToken, error) {
	waiting := without(b.answered(nodes), b.following(nodes))
	if len(waiting) < b.quorum().K {
		return nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf(
			"only %d nodes have reported their backup, and %d are needed: start and unseal the others, then run this again",
			len(waiting), b.quorum().K))
	}
	if err := b.checkAllBackups(waiting); err != nil && !newest {
		return nil, err
	}
	all, err := readBackupTokens(ctx, waiting)
	if err != nil {
		return nil, err
	}
	tokens, others := all.keepable(b.quorum().K)
	b.printf("Tokens of the backups that can be kept: %d", len(tokens))
	for _, token := range tokens {
		b.printf("  %s", token.Text)
	}
	if others > 0 {
		b.printf("Tokens that cannot be kept, because they were made or revoked between the backups: %d", others)
	}
	return tokens, nil
}

// settleChoices returns how with the ids of the tokens to keep, and sets b.trust. It asks if how has a question.
func (b *rebuild) settleChoices(ctx context.Context, nodes []*reported, how Options) (_ Options, err error) {
	if how.AskKeep != nil {
		tokens, err := b.listTokens(ctx, nodes, how.Newest)
		if err != nil {
			return how, err
		}
		if how.Keep, err = how.AskKeep(tokens); err != nil {
			return how, err
		}
	}
	if slices.Equal(how.Keep, []string{KeepNone}) {
		how.Keep = nil
	}
	if how.AskTrust != nil {
		b.trust, err = how.AskTrust()
	}
	return how, err
}

// checkKeptTokens refuses to keep a token unless k backups have it exactly as taken does, the node whose settings are
// restored, and no backup has its revocation. A mistyped id is an error too, since nothing undoes the revocation of the
// token that was meant.
func (b *rebuild) checkKeptTokens(ctx context.Context, nodes []*reported, taken *reported, keep []string) error {
	if len(keep) == 0 {
		return nil
	}
	all, err := readBackupTokens(ctx, nodes)
	if err != nil {
		return err
	}
	rows := all.rows[taken.ID]
	unknown := slices.IndexFunc(keep, func(id string) bool { return rows[id] == "" })
	toRevoke := ""
	for _, id := range slices.Sorted(maps.Keys(rows)) {
		if !slices.Contains(keep, id) {
			toRevoke += "\n  " + describeToken(id, rows[id])
			delete(rows, id)
		}
	}
	if unknown >= 0 { // The message does not quote the argument, which may be a whole token.
		return dsv.Invalid("--keep-token", fmt.Sprintf(
			"entry %d is not the id of a token in the backups, so no log was made. These would be revoked:%s", unknown+1, toRevoke))
	}
	if err := sameTokens(all.rows, taken.ID, b.quorum().K); err != nil {
		return err
	}
	for _, id := range keep {
		if node, revoked := all.revokedAt[id]; revoked {
			return dsv.Invalid("--keep-token", fmt.Sprintf("the backup of %s has token %s as revoked: leave it out", node, id))
		}
	}
	return nil
}

// sameTokens refuses unless k nodes have each token of taken with the same row. rows is by node and id. A single backup
// could have a key of its own under a known id.
func sameTokens(rows map[dsv.NodeID]map[string]string, taken dsv.NodeID, k int) error {
	for _, id := range slices.Sorted(maps.Keys(rows[taken])) {
		same := 0
		for _, tokens := range rows {
			if tokens[id] == rows[taken][id] {
				same++
			}
		}
		if same < k {
			return dsv.Invalid("--keep-token", fmt.Sprintf(
				"only %d backups have the same token %s as %s, so it was revoked or forged: leave it out", same, id, taken))
		}
	}
	return nil
}

// describeToken returns a line by which an operator recognizes the token in a row. The row may be forged.
func describeToken(id, row string) string {
	token := new(metapb.Token)
	_ = proto.Unmarshal([]byte(row), token) // state.ValidateChunk refuses a damaged row.
	if roles := auth.RoleNames(auth.TokenRoles(token)); len(roles) > 0 {
		return fmt.Sprintf("%.40q, named %.64q, with the role %.200q", id, token.GetName(), strings.Join(roles, ","))
	}
	verbs := strings.Join(token.GetVerbs(), ",")
	prefixes := cmp.Or(strings.Join(token.GetPrefixes(), ","), "(all)")
	return fmt.Sprintf("%.40q, named %.64q, may %.100q below %.200q", id, token.GetName(), verbs, prefixes)
}
