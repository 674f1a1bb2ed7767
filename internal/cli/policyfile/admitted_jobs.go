package policyfile

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// admittedJobs names the CI jobs that a binding admits although its author may not expect them, or returns "".
func admittedJobs(item Item) string {
	b, _ := item.Value.(dsv.Binding)
	binds := func(claims ...string) bool {
		return slices.ContainsFunc(claims, func(claim string) bool { return len(b.Claims[claim]) > 0 })
	}
	mayBeBranch := func(ref string) bool { return !strings.HasPrefix(ref, "refs/tags/") }
	gitHub := binds("repository", "repository_id")
	gitLab := binds("project_path", "project_id")
	switch {
	case !gitHub && !gitLab, binds("environment"):
		return ""
	case !binds("ref", "ref_path", "ref_type", "ref_protected", "workflow_ref", "sub"):
		return "jobs of every branch. For production, bind a branch, a tag or an environment"
	case gitHub && !binds("event_name") && slices.ContainsFunc(b.Claims["ref"], mayBeBranch):
		return "jobs of every event, including pull_request_target and workflow_run, which a fork can trigger. " +
			"To admit only pushes, add the claim event_name=push"
	}
	return ""
}
