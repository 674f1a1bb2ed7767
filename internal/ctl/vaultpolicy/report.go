package vaultpolicy

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// These are the kinds of excess that are not named after a verb.
const (
	excessKubernetes  = "kubernetes"
	excessIdentity    = "identity"
	excessDefaultRole = "default-role"
)

// Excesses says for each kind of excess what DSV allows beyond Vault.
var Excesses = map[string]string{
	"read":            "also reaches subkeys, expired versions, and the earlier values of KV version 1",
	"list":            "also scans, and shows labels, versions, limits and the folders on the way",
	"create":          "also writes to a secret whose last version is deleted",
	"update":          "also sets labels and limits, and with all other rights manages mounts",
	"delete":          "deletes both the last version and earlier ones",
	"destroy":         "both destroys versions and purges a secret with its history",
	excessKubernetes:  "a deleted pod's JWT logs in for up to 2 hours, without a TokenReview",
	excessIdentity:    "entities, groups and MFA no longer restrict a login",
	excessDefaultRole: "a login that names no role gets the rights of all bindings that admit it",
}

// Finding is one line of a report.
type Finding struct {
	Kind   string `json:"kind,omitempty"` // of an excess
	About  string `json:"about"`          // such as "policy shop"
	Detail string `json:"detail"`
}

// Report describes how an access file differs from its source.
type Report struct {
	Omitted  []Finding `json:"omitted"`  // Vault has it, and the file does not.
	Notes    []Finding `json:"notes"`    // The file has it in another way.
	Excesses []Finding `json:"excesses"` // The file allows it, and Vault does not.
	Tokens   []Finding `json:"tokens"`   // The detail is the command that replaces an AppRole.
}

func (r *Report) omit(about, format string, args ...any) {
	r.Omitted = append(r.Omitted, Finding{About: about, Detail: fmt.Sprintf(format, args...)})
}

func (r *Report) note(about, format string, args ...any) {
	r.Notes = append(r.Notes, Finding{About: about, Detail: fmt.Sprintf(format, args...)})
}

func (r *Report) addExcess(kind, about, detail string) {
	r.Excesses = append(r.Excesses, Finding{kind, about, detail})
}

// sorted returns the report with each finding once.
func (r *Report) sorted() Report {
	normalize := func(findings []Finding) []Finding {
		findings = append([]Finding{}, findings...) // JSON gets a list even if it is empty.
		slices.SortFunc(findings, func(a, b Finding) int {
			return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.About, b.About), cmp.Compare(a.Detail, b.Detail))
		})
		return slices.Compact(findings)
	}
	return Report{normalize(r.Omitted), normalize(r.Notes), normalize(r.Excesses), normalize(r.Tokens)}
}

// Kinds returns the kinds of the excesses, sorted.
func (r *Report) Kinds() []string {
	return sortedSet(lists.Map(r.Excesses, func(f Finding) string { return f.Kind }))
}

// Print writes the report as readable text.
func (r *Report) Print(w io.Writer) {
	printSection(w, "Left out", r.Omitted)
	printSection(w, "To check", r.Notes)
	for _, kind := range r.Kinds() {
		ofKind := lists.FilterMap(r.Excesses, func(f Finding) (Finding, bool) { return f, f.Kind == kind })
		printSection(w, fmt.Sprintf("Extra access %q: %s", kind, Excesses[kind]), ofKind)
	}
	printSection(w, "Tokens to create after access apply. In dsv.ID.SECRET, ID is the role_id and SECRET the secret_id", r.Tokens)
}

func printSection(w io.Writer, title string, findings []Finding) {
	if len(findings) > 0 {
		fmt.Fprintln(w, title)
	}
	for _, f := range findings {
		// A line end in a name could pass its rest off as a command to copy.
		output.Note(w, "  %s", strings.ReplaceAll(f.About+": "+f.Detail, "\n", `\n`))
	}
}

func sortedSet(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }
