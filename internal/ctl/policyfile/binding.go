package policyfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
)

// BindingSpec describes a binding. The fields from Repository to Group are short for claims. A JWT must satisfy
// every field that is set, with any one of its values.
type BindingSpec struct {
	Role Values            `yaml:"role"`
	Vars map[string]string `yaml:"vars"` // the claim that fills each {name} in the rules of the roles

	Repository     Values `yaml:"repository"` // GitHub: OWNER/NAME, or the id
	Project        Values `yaml:"project"`    // GitLab: GROUP/NAME, or the id
	Branch         Values `yaml:"branch"`
	Tag            Values `yaml:"tag"`
	Environment    Values `yaml:"environment"`
	ServiceAccount Values `yaml:"service_account"` // NAMESPACE/NAME
	Subject        Values `yaml:"subject"`
	Email          Values `yaml:"email"`
	Group          Values `yaml:"group"`

	Claims    map[string]Values `yaml:"claims"`
	Audience  Values            `yaml:"audience"`
	NameClaim string            `yaml:"name_claim"`
	TTL       time.Duration     `yaml:"ttl"`
	MaxTTL    time.Duration     `yaml:"max_ttl"`
	Period    time.Duration     `yaml:"period"`
	MaxAge    time.Duration     `yaml:"max_age"`
}

// Item returns the binding with a path, which is ISSUER/NAME.
func (s BindingSpec) Item(path string) (Item, error) {
	issuer, name, ok := auth.CutBindingPath(path)
	if !ok {
		return Item{}, errors.New("a binding is named ISSUER/NAME, like github/deploy")
	}
	if s.TTL%time.Second != 0 || s.MaxAge%time.Second != 0 {
		return Item{}, errors.New("the ttl and the max age must be whole seconds")
	}
	if s.MaxTTL%time.Second != 0 || s.Period%time.Second != 0 {
		return Item{}, errors.New("the max ttl and the period must be whole seconds")
	}
	if s.TTL != 0 && s.Period != 0 {
		return Item{}, errors.New("a period replaces the ttl: give only one of the two")
	}
	s, warnings, err := s.checkValues()
	if err != nil {
		return Item{}, err
	}
	claims, err := s.claims()
	if err != nil {
		return Item{}, err
	}
	defaultAudience := len(s.Audience) == 0
	if defaultAudience {
		s.Audience = Values{dsv.SharedAudience}
	}
	if len(s.Email) > 0 {
		s.NameClaim = cmp.Or(s.NameClaim, "email")
	}
	item := bindingItem(dsv.Binding{
		PolicyItem:    dsv.PolicyItem{Name: name},
		Issuer:        issuer,
		Roles:         sortedSet(s.Role),
		Variables:     s.Vars,
		Audiences:     sortedSet(s.Audience),
		Claims:        claims,
		NameClaim:     s.NameClaim,
		TTLSeconds:    int64(cmp.Or(s.Period, s.TTL, auth.DefaultTTL) / time.Second),
		MaxTTLSeconds: int64(s.MaxTTL / time.Second),
		PeriodSeconds: int64(s.Period / time.Second),
		MaxAgeSeconds: int64(s.MaxAge / time.Second),
	})
	item.Warnings = warnings
	item.defaultAudience = defaultAudience
	item.checkReplace = func(Item) error { return jobClaims(claims).checkEvents() } // A stored one can still be exported.
	return item.validated()
}

// claims returns all bound claims, with the short forms written out.
func (s BindingSpec) claims() (map[string][]string, error) {
	c := &claimSet{claims: map[string][]string{}}
	for claim, values := range s.Claims {
		c.claims[claim] = sortedSet(values)
	}
	if slices.Contains(s.Branch, "") || slices.Contains(s.Tag, "") {
		return nil, errors.New("a branch or a tag is empty")
	}
	switch {
	case len(s.Repository) > 0 && len(s.Project) > 0:
		return nil, errors.New("give either a repository (GitHub) or a project (GitLab), not both")
	case len(s.Repository) > 0:
		c.bindPathOrID("repository", "repository_id", s.Repository)
		c.bind("ref", append(prefixed("refs/heads/", s.Branch), prefixed("refs/tags/", s.Tag)...)...)
	case len(s.Project) > 0:
		c.bindPathOrID("project_path", "project_id", s.Project)
		c.bindGitLabRef(s.Branch, s.Tag)
	case len(s.Branch)+len(s.Tag) > 0:
		return nil, errors.New("a branch or a tag needs a repository (GitHub) or a project (GitLab)")
	}
	c.bind("environment", s.Environment...)
	c.bind("sub", s.Subject...)
	c.bindServiceAccounts(s.ServiceAccount)
	c.bind("groups", s.Group...)
	if len(s.Email) > 0 {
		c.bind("email", s.Email...)
		c.bind("email_verified", "true")
	}
	return c.claims, c.err
}

// claimSet collects bound claims, and keeps the first fault.
type claimSet struct {
	claims map[string][]string
	err    error
}

func (c *claimSet) fail(format string, args ...any) {
	c.err = cmp.Or(c.err, fmt.Errorf(format, args...))
}

// bind does nothing without values.
func (c *claimSet) bind(claim string, values ...string) {
	if len(values) == 0 {
		return
	}
	if _, bound := c.claims[claim]; bound {
		c.fail("the claim %s is bound in two ways: keep one of them", claim)
	}
	c.claims[claim] = sortedSet(values)
}

func (c *claimSet) bindPathOrID(pathClaim, idClaim string, values []string) {
	switch len(values) {
	case lists.Count(values, func(v string) bool { return strings.Contains(v, "/") }):
		c.bind(pathClaim, values...)
	case lists.Count(values, func(v string) bool { return strings.Trim(v, "0123456789") == "" }):
		c.bind(idClaim, values...)
	default:
		c.fail("write each repository or project like acme/shop or acme/*, or each as its numeric id")
	}
}

// bindGitLabRef binds the type too, because GitLab's ref is the same for a branch and for a tag of that name.
func (c *claimSet) bindGitLabRef(branches, tags []string) {
	switch {
	case len(branches) > 0 && len(tags) > 0:
		c.fail("a project's branches and its tags need a binding each")
	case len(branches) > 0:
		c.bind("ref_type", "branch")
		c.bind("ref", branches...)
	case len(tags) > 0:
		c.bind("ref_type", "tag")
		c.bind("ref", tags...)
	}
}

func (c *claimSet) bindServiceAccounts(accounts []string) {
	var subjects []string
	for _, account := range accounts {
		namespace, name, _ := strings.Cut(account, "/")
		if namespace == "" || name == "" {
			c.fail("write a service account as NAMESPACE/NAME or NAMESPACE/*")
		}
		subjects = append(subjects, "system:serviceaccount:"+namespace+":"+name)
	}
	c.bind("sub", subjects...)
}

func prefixed(prefix string, values []string) []string {
	return lists.Map(values, func(v string) string { return prefix + v })
}

// sortedSet sorts values and removes duplicates, so that a different order does not count as a change, which
// would invalidate logins.
func sortedSet(values []string) []string { return slices.Compact(slices.Sorted(slices.Values(values))) }
