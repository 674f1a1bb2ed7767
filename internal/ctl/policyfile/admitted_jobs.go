package policyfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
)

// AdmittedJobs names the CI jobs that a binding admits although its author may not expect them, or returns "".
func AdmittedJobs(item Item) string {
	b, _ := item.Value.(dsv.Binding)
	claims := jobClaims(b.Claims)
	switch {
	case item.IsTemporary():
	case claims.areGitHubs():
		return claims.gitHubJobs()
	case claims.namesSourceProject(), claims.namesRunningProject():
		return claims.gitLabJobs()
	}
	return ""
}

// GitHubBindingsWithoutEvents returns the bindings that may admit GitHub's jobs, and do not list their events. From
// [format.Events] on, they refuse the events that strangers can trigger.
func GitHubBindingsWithoutEvents(items []Item) []string {
	issuers := IssuersIn(items)
	return lists.FilterMap(items, func(item Item) (string, bool) {
		b, _ := item.Value.(dsv.Binding)
		claims := jobClaims(b.Claims)
		forGitHub := claims.areGitHubs() || claims.binds(auth.EventClaim) || isGitHub(issuers.named(b.Issuer))
		listsEvents := claims.all(auth.EventClaim, func(event string) bool { return !strings.Contains(event, "*") })
		return item.Path, forGitHub && !listsEvents && !item.Orphan && !item.IsTemporary()
	})
}

// isGitHub reports whether an issuer, which may be nil, has a URL of GitHub's cloud or of its Enterprise Server.
func isGitHub(i *dsv.Issuer) bool {
	return i != nil && (strings.HasPrefix(i.Issuer, "https://token.actions.") || strings.HasSuffix(i.Issuer, "/_services/token"))
}

// jobClaims are the accepted values of each claim that a binding checks.
type jobClaims map[string][]string

func (c jobClaims) areGitHubs() bool {
	return c.hasSubject("repo:") ||
		c.binds("repository", "repository_id", "repository_owner", "repository_owner_id", "enterprise_id", "workflow_ref")
}

func (c jobClaims) gitHubJobs() string {
	if c.limitsRefs() {
		return ""
	}
	return "jobs of every branch. For production, bind a branch or a tag"
}

// gitHubLeaks reports an environment that seems to keep jobs of GitHub out, and may not.
func (c jobClaims) gitHubLeaks() []string {
	hasEnvironment := c.binds("environment") || c.all("sub", containing(":environment:"))
	if !c.areGitHubs() || !hasEnvironment || c.limitsRefs() {
		return nil
	}
	return []string{"it admits jobs of every branch, unless the environment's settings at GitHub limit its deployment branches: " +
		"also bind a branch or a tag"}
}

// checkEvents refuses a wildcard among the events that admits no job.
func (c jobClaims) checkEvents() error {
	for _, value := range c.values(auth.EventClaim) {
		if strings.Contains(value, "*") && !auth.MatchesInsiderEvent(value) {
			return fmt.Errorf("the event %.64q admits no job, since an event that strangers can trigger must be named in full: list each one", value)
		}
	}
	return nil
}

func (c jobClaims) gitLabJobs() string {
	namesPattern := slices.ContainsFunc(slices.Concat(c.values("ref"), c.values("ref_path")), containing("*"))
	admitsEveryTag := c.all("ref_type", isTag) && !c.binds("ref", "ref_path")
	switch {
	case c.all("environment_protected", isTrue), c.all("ref_protected", isTrue):
		return ""
	case !c.limitsRefs():
		return "jobs of every branch. For production, bind a branch or a tag, and add the claim ref_protected=true"
	case namesPattern, admitsEveryTag:
		return "jobs of anybody who can push a branch or a tag of such a name. " +
			"Protect those names at GitLab, and add the claim ref_protected=true"
	}
	return ""
}

// gitLabLeaks reports the claims that seem to keep jobs of GitLab out, and do not.
func (c jobClaims) gitLabLeaks() (leaks []string) {
	if c.namesRunningProject() && !c.namesSourceProject() {
		leaks = append(leaks, "it also admits the code and the branch names of a fork, whose merge request can run in that project: add --project")
	}
	isGitLab := c.namesSourceProject() || c.namesRunningProject()
	if isGitLab && c.binds("environment") && !c.binds("environment_protected") && !c.limitsRefs() {
		leaks = append(leaks, "it admits jobs of every branch, since any job can name an environment that is not protected. "+
			"Protect it at GitLab, and add the claim environment_protected=true")
	}
	return leaks
}

// namesSourceProject reports whether the claims say whose code a job of GitLab runs.
func (c jobClaims) namesSourceProject() bool {
	return c.hasSubject("project_path:") ||
		c.binds("project_path", "project_id", "namespace_path", "namespace_id", "source_project_path", "source_project_id")
}

// namesRunningProject reports whether the claims say in which project a job of GitLab runs.
func (c jobClaims) namesRunningProject() bool { return c.binds("job_project_path", "job_project_id") }

// limitsRefs reports whether the claims keep out the jobs of a branch with an arbitrary name.
func (c jobClaims) limitsRefs() bool {
	return c.all("ref", namesRefAfter("")) || c.all("ref_path", namesRefAfter("")) ||
		c.all("workflow_ref", namesRefAfter("@")) || c.all("sub", namesRefAfter(":ref:")) ||
		c.all("ref_type", isTag) || c.all("ref_protected", isTrue)
}

// namesRefAfter returns a test of whether a value has the separator, and then a ref that not every branch matches.
func namesRefAfter(separator string) func(string) bool {
	return func(value string) bool {
		_, ref, found := strings.Cut(value, separator)
		prefix, isPattern := strings.CutSuffix(ref, "*")
		return found && !(isPattern && strings.HasPrefix("refs/heads/", prefix))
	}
}

// values includes those of the JSON pointer to the claim.
func (c jobClaims) values(claim string) []string { return slices.Concat(c[claim], c["/"+claim]) }

func (c jobClaims) binds(claims ...string) bool {
	return slices.ContainsFunc(claims, func(claim string) bool { return len(c.values(claim)) > 0 })
}

// all reports whether a claim is bound, and each of its values passes a test.
func (c jobClaims) all(claim string, test func(string) bool) bool {
	return c.binds(claim) && !slices.ContainsFunc(c.values(claim), func(value string) bool { return !test(value) })
}

func (c jobClaims) hasSubject(prefix string) bool {
	return c.all("sub", func(subject string) bool { return strings.HasPrefix(subject, prefix) })
}

func containing(text string) func(string) bool {
	return func(value string) bool { return strings.Contains(value, text) }
}

func isTrue(value string) bool { return value == "true" }

func isTag(value string) bool { return value == "tag" }
