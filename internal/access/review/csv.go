package review

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

var columns = []string{
	"record", "kind", "name", "id", "rights", "role", "rule", "layer", "from", "until", "expires", "granted_by", "ended_by",
	"reason", "used", "user", "logins", "last_login", "logged_out", "uses", "last_used", "note",
}

// byteOrderMark makes Excel read the file as UTF-8.
const byteOrderMark = "\ufeff"

// CSV returns a review as a table. Its first row says whether the review is complete and verified. The gaps follow,
// and then one row for each right and user.
func CSV(r dsv.AccessReview) []byte {
	out := bytes.NewBufferString(byteOrderMark)
	w := csv.NewWriter(out)
	write := func(row map[string]string) {
		_ = w.Write(lists.Map(columns, func(column string) string { return row[column] })) // A buffer takes all.
	}
	_ = w.Write(columns)
	write(map[string]string{
		"record": "review", "rule": asText(r.Target), "from": timeText(r.Since), "until": timeText(r.Until), "note": Verdict(r),
	})
	for _, g := range r.Gaps {
		write(map[string]string{
			"record": "gap", "kind": asText(g.Kind), "from": timeText(g.From), "until": timeText(g.Until), "note": asText(g.Detail),
		})
	}
	for _, right := range r.Rights {
		row := rowOf(right)
		if len(right.Users) == 0 {
			write(row)
		}
		for _, u := range right.Users {
			row["user"] = asText(UserName(u))
			row["logins"] = fmt.Sprint(u.Logins)
			row["last_login"] = timeText(u.LastLogin)
			row["logged_out"] = timeText(u.LoggedOut)
			row["uses"] = fmt.Sprint(u.Uses)
			row["last_used"] = timeText(u.LastUsed)
			write(row)
		}
	}
	w.Flush()
	return out.Bytes()
}

func rowOf(r dsv.HeldRight) map[string]string {
	row := map[string]string{
		"record":     "right",
		"kind":       r.Kind,
		"name":       r.Name,
		"id":         r.ID,
		"rights":     strings.Join(r.Verbs, ","),
		"role":       r.Role,
		"rule":       r.Rule,
		"layer":      r.Layer,
		"granted_by": callerText(r.GrantedBy, r.GrantedByName),
		"ended_by":   callerText(r.EndedBy, r.EndedByName),
		"reason":     r.Reason,
		"used":       r.Used,
		"note":       strings.Join(slices.Concat(ClaimTexts(r.Claims), r.Notes), "; "),
	}
	for column, text := range row {
		row[column] = asText(text)
	}
	row["from"] = timeText(r.From)
	row["until"] = timeText(r.Until)
	row["expires"] = timeText(r.Expires)
	return row
}

func callerText(id, name string) string {
	if name == "" {
		return id
	}
	return id + " (" + name + ")"
}

// UserName returns the name of a user, or else the id.
func UserName(u dsv.RightUser) string { return cmp.Or(u.Name, u.Caller) }

// Verdict says in a few words whether a review can be relied on. No other verdict contains the words of the good one.
func Verdict(r dsv.AccessReview) string {
	switch {
	case r.Complete && r.Verified:
		return "complete and verified"
	case r.Complete:
		return "complete, but NOT verified"
	case r.Verified:
		return "verified, but NOT complete"
	}
	return "NOT complete and NOT verified"
}

var (
	// convertible matches what a spreadsheet may take for a formula, a number, a truth value or a date.
	convertible = regexp.MustCompile(`(?i)^(\PL|(true|false)$|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-/. ]*\d[\d\W]*$)`)
	// innerFormula matches where a formula begins for a spreadsheet that splits lines at semicolons or tabs.
	innerFormula = regexp.MustCompile(`([;\t\r\n][\s"]*)([-=+@])`)
)

// asText puts an apostrophe before whatever a spreadsheet would not leave as it is.
func asText(text string) string {
	text = innerFormula.ReplaceAllString(text, "$1'$2")
	if convertible.MatchString(text) {
		return "'" + text
	}
	return text
}
