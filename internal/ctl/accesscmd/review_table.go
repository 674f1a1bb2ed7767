package accesscmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/review"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// reviewTables prints what a review covers, its rights, who has used them, and those that nobody has.
func reviewTables(w io.Writer, r dsv.AccessReview) {
	output.Row(w, "review of", r.Target)
	output.Row(w, "period", output.FormatTime(r.Since)+" to "+output.FormatTime(r.Until))
	output.Row(w, "history since", output.FormatTime(r.KnownSince))
	output.Row(w, "the record is", review.Verdict(r))
	for _, g := range r.Gaps {
		output.Row(w, "gap", g.Detail)
	}
	fmt.Fprintln(w, "\nRights:")
	rightsTable(w, r.Rights)
	fmt.Fprintln(w, "\nUsed:")
	output.Row(w, "WHO", "BY RULE", "FROM", "USED BY", "USES", "LAST USED")
	for _, right := range r.Rights {
		for _, u := range right.Users {
			if u.Uses > 0 {
				output.Row(w, holderText(right), heldRuleText(right), output.FormatTime(right.From),
					review.UserName(u), fmt.Sprint(u.Uses), output.FormatTime(u.LastUsed))
			}
		}
	}
	fmt.Fprintln(w, "\nNot used:")
	output.Row(w, "WHO", "RIGHTS", "BY RULE", "FROM", "UNTIL", "NOTE")
	for _, right := range r.Rights {
		if right.Used == dsv.UsedYes {
			continue
		}
		note := ""
		if right.Used == dsv.UsedUnknown {
			note = "uncertain: the audit log has a gap"
		}
		output.Row(w, holderText(right), heldVerbsText(right), heldRuleText(right),
			output.FormatTime(right.From), output.FormatTime(right.Until), note)
	}
}

func rightsTable(w io.Writer, rights []dsv.HeldRight) {
	output.Row(w, "WHO", "RIGHTS", "BY RULE", "FROM", "UNTIL", "GRANTED BY", "NOTE")
	for _, r := range rights {
		output.Row(w, holderText(r), heldVerbsText(r), heldRuleText(r), output.FormatTime(r.From), output.FormatTime(r.Until),
			cmp.Or(r.GrantedByName, r.GrantedBy, "-"), heldNote(r))
	}
}

func holderText(r dsv.HeldRight) string {
	return lookup.FormatSubject(dsv.Rights{Kind: r.Kind, ID: r.ID, Name: r.Name})
}

func heldVerbsText(r dsv.HeldRight) string {
	return verbsText(dsv.RuleEffect{Rule: dsv.Rule{Verbs: r.Verbs}})
}

func heldRuleText(r dsv.HeldRight) string {
	if r.Role == "" {
		return "prefix " + r.Rule
	}
	return "role " + r.Role + ": " + r.Rule
}

func heldNote(r dsv.HeldRight) string {
	notes := slices.Concat(review.ClaimTexts(r.Claims), r.Notes)
	if r.Layer != "" {
		notes = slices.Insert(notes, 0, "in the layer "+r.Layer)
	}
	switch {
	case r.EndedBy != "":
		notes = append(notes, "ended by "+cmp.Or(r.EndedByName, r.EndedBy))
	case !r.Expires.IsZero():
		notes = append(notes, "expires "+output.FormatTime(r.Expires))
	}
	if r.Kind == dsv.RightsOfBinding && len(r.Users) > 0 {
		notes = append(notes, "logged in: "+strings.Join(slices.Compact(lists.Map(r.Users, review.UserName)), ", "))
	}
	return strings.Join(notes, "; ")
}
