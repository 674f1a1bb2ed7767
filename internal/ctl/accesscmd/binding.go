package accesscmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// NewBinding returns the command dsvctl binding.
func NewBinding(a *cmdutil.App) *cobra.Command { return bindingKind.command(a) }

var bindingKind = policyKind{
	name: auth.BindingType, one: "a binding", arg: "ISSUER/NAME",
	short: "Manage bindings, which give roles to certain JWTs of an issuer",
	long: `Create a binding. A JWT must satisfy every flag. Repeat a flag to accept any of
several values. A * at the start or the end of a value stands for any text. There
are no other wildcards, and no exclusions. The rights of several roles add up.
For Vault's clients, NAME is the "role" of a login.

A binding must say who the caller is. One with only an audience or a branch would
admit every user of the issuer, and is refused.

A GitHub job whose event strangers can trigger, such as pull_request_target, gets
in only if the binding names that event with --claim event_name=EVENT.

--var fills a segment such as apps/{namespace} in the rules of this binding's roles
with a claim of the JWT. So one role gives each namespace its own secrets.

A login ends after --ttl. With --max-ttl or --period, Vault's clients can renew it
and keep the same token. A renewal does not ask the issuer.`,
	example: `  dsvctl binding create github/deploy --role shop --repository acme/shop --branch main
  dsvctl binding create gitlab/deploy --role shop --project acme/shop --branch main \
      --claim ref_protected=true
  dsvctl binding create kubernetes/web --role shop --service-account shop/web
  dsvctl binding create kubernetes/apps --role app --var namespace=/kubernetes.io/namespace
  dsvctl binding create spiffe/web --role shop --subject spiffe://example.org/shop/web
  dsvctl binding create nomad/web --role shop --claim nomad_namespace=shop --period 30m
  dsvctl binding create sso/developers --role shop-dev --group developers --ttl 8h`,
	sample: "github/deploy", sampleFlags: "--role shop --repository acme/shop --tag v1.0.0",
	onUpdate: `Existing logins stay valid if the update only admits more callers, adds roles or
raises lifetimes. Any other update ends them, even one that changes nothing.`,
	onDelete: "Its logins end at once. A temporary binding takes only its role with it.",
	columns:  []string{"role", "ttl", "audience", "claim", "var"},
	flags:    newBindingFlags,
}

// noteAdmittedJobs prints a result of policyfile.AdmittedJobs, unless it is empty.
func noteAdmittedJobs(a *cmdutil.App, binding policyfile.Ref, jobs string) {
	if jobs != "" {
		a.Note("note: the %v admits %s", binding, jobs)
	}
}

// confirmLostClaims asks before an update of a binding stops checking a claim. A forgotten flag would admit more callers,
// and no later update takes back what they have read.
func confirmLostClaims(q *cmdutil.Question, last, next policyfile.Item) error {
	before, _ := last.Value.(dsv.Binding)
	after, _ := next.Value.(dsv.Binding)
	lost := slices.DeleteFunc(slices.Sorted(maps.Keys(before.Claims)), func(claim string) bool { return len(after.Claims[claim]) > 0 })
	if len(lost) == 0 || last.IsTemporary() { // The nodes refuse any update of a temporary one.
		return nil
	}
	return q.Ask(last.Path, "an update replaces all claims, so the %v would no longer check %s. Repeat their flags, or confirm that this is meant",
		last.Ref, strings.Join(lost, ", "))
}

type bindingFlags struct {
	spec   policyfile.BindingSpec
	claims []string
	vars   []string
	set    *pflag.FlagSet
}

func newBindingFlags(f *pflag.FlagSet) policyfile.Spec {
	flags := &bindingFlags{set: f}
	s := &flags.spec
	values := func(v *policyfile.Values, name, usage string) { f.StringArrayVar((*[]string)(v), name, nil, usage) }
	f.StringSliceVar((*[]string)(&s.Role), "role", nil, "role that the logins get; repeat for more")
	f.StringArrayVar(&flags.vars, "var", nil, "fill {NAME} in the rules of the roles with a claim, as NAME=CLAIM")
	values(&s.Repository, "repository", "GitHub repository: OWNER/NAME, OWNER/* or its id")
	values(&s.Project, "project", "GitLab project: GROUP/NAME, GROUP/* or its id")
	values(&s.Branch, "branch", "branch of the repository or project")
	values(&s.Tag, "tag", "tag of the repository or project")
	values(&s.Environment, "environment", "deployment environment of the job")
	values(&s.ServiceAccount, "service-account", "Kubernetes service account: NAMESPACE/NAME or NAMESPACE/*")
	values(&s.Subject, "subject", "the JWT's sub claim, such as a SPIFFE ID")
	values(&s.Email, "email", "a person's verified address, or *@DOMAIN")
	values(&s.Group, "group", "an entry of the JWT's groups claim")
	f.StringArrayVar(&flags.claims, "claim", nil, "any other claim, as NAME=VALUE or /JSON/POINTER=VALUE")
	values(&s.Audience, "audience", "the JWT's aud claim; "+
		"for single sign-on, the client ID; "+dsv.EndToEndAudience+" for an end-to-end issuer (default: the cluster's)")
	f.StringVar(&s.NameClaim, "name-claim", "", "claim that names the caller (default sub, or email with --email)")
	f.DurationVar(&s.TTL, "ttl", auth.DefaultTTL, "how long a login lasts; 24h at most")
	f.DurationVar(&s.MaxTTL, "max-ttl", 0, "let renewals extend a login, up to this long after it began")
	f.DurationVar(&s.Period, "period", 0, "in place of --ttl: a login lasts while it is renewed within this time; 24h at most")
	f.DurationVar(&s.MaxAge, "max-age", 0, "refuse a JWT that was issued longer ago (default 2h for Kubernetes)")
	return flags
}

func (f *bindingFlags) Item(path string) (policyfile.Item, error) {
	if !f.set.Changed("ttl") {
		f.spec.TTL = 0 // The default must not clash with a period.
	} else if f.spec.TTL == 0 {
		return policyfile.Item{}, errors.New("--ttl cannot be 0, because every login must expire: give 1s to 24h")
	}
	f.spec.Claims = map[string]policyfile.Values{}
	for _, text := range f.claims {
		claim, value, ok := strings.Cut(text, "=")
		if !ok {
			return policyfile.Item{}, errors.New("write a claim like --claim ref_protected=true")
		}
		f.spec.Claims[claim] = append(f.spec.Claims[claim], value)
	}
	f.spec.Vars = map[string]string{}
	for _, text := range f.vars {
		name, claim, ok := strings.Cut(text, "=")
		if !ok {
			return policyfile.Item{}, errors.New("write a variable like --var namespace=" + auth.NamespaceClaim)
		}
		if _, twice := f.spec.Vars[name]; twice {
			return policyfile.Item{}, fmt.Errorf("--var %.40s is given twice: a variable can come from only one claim", name)
		}
		f.spec.Vars[name] = claim
	}
	return f.spec.Item(path)
}
