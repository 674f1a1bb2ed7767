package contexts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// None, used as the name of a context, turns contexts off.
const None = "-"

// Request is what a command line and a project file say about the cluster. Any part may be empty.
type Request struct {
	Addr    Addrs  // of --addr
	Flag    string // the name in --context
	Project string // the name in the project file

	// Environment is the context of the environment that -e names, unless a variable may replace it. If the user has
	// it, it counts as --context, so that no variable sends the secrets of one environment to the cluster of another.
	Environment string
}

// Choice is the context that a command uses.
type Choice struct {
	Context
	Name string // "" if no context is used
	Note string // a note if the choice may surprise the user, or ""

	overrulesEnv bool
}

// Choose picks the context of --context, of DSV_CONTEXT, of the project file, or else the current one. It picks
// none if the command goes to an address that the context does not have, so its token stays with its cluster.
func (f File) Choose(r Request) (Choice, error) {
	named := cmp.Or(r.Flag, f.getenv("DSV_CONTEXT"), r.Project)
	fromEnv := envAddrs(f.getenv)
	if named == None {
		return Choice{}, nil
	}
	s, err := f.Load()
	flag := "--context"
	if _, isKnown := s.Contexts[r.Environment]; isKnown && r.Flag == "" {
		flag = "-e"
		r.Flag = r.Environment
		named = r.Environment
	}
	if named == "" && len(fromEnv) > 0 { // A faulty file does not stop a command that needs none.
		return f.withoutCurrent(s, "DSV_ADDR"), nil
	}
	name := cmp.Or(named, s.Current)
	if err != nil || name == "" {
		return Choice{}, err
	}
	given, source := r.Addr, "--addr"
	if len(given) == 0 && r.Flag == "" {
		given, source = fromEnv, "DSV_ADDR"
	}
	c, err := s.Get(name)
	switch {
	case err != nil && len(given) == 0 && name == r.Project && r.Flag == "":
		return Choice{}, fmt.Errorf("%w. The project asks for that name: "+
			"if your context for its cluster has a different name, set DSV_CONTEXT to that name", err)
	case err != nil && (len(given) == 0 || r.Flag != ""):
		return Choice{}, err
	case !c.Addr.Covers(given) && named == "":
		return f.withoutCurrent(s, source), nil
	case !c.Addr.Covers(given) && f.providesFingerprint(c):
		return Choice{}, fmt.Errorf("the context %s is end-to-end, but %s names another address: leave out one of the two", name, source)
	case !c.Addr.Covers(given):
		return Choice{Note: fmt.Sprintf("the context %s is not used, because %s names another address", name, source)}, nil
	case r.Flag != "" && !c.Addr.Covers(fromEnv):
		note := flag + " overrides DSV_ADDR, so the variables for that other cluster are not used"
		return Choice{Context: c, Name: name, Note: note, overrulesEnv: true}, nil
	}
	return Choice{Context: c, Name: name}, nil
}

// GivenAddrs returns the addresses of --addr, or else those of DSV_ADDR.
func (f File) GivenAddrs(r Request) Addrs {
	if len(r.Addr) > 0 {
		return r.Addr
	}
	return envAddrs(f.getenv)
}

// withoutCurrent returns the choice for a command whose address comes from source, and not from the current context.
// It has a note if that turns end-to-end mode off.
func (f File) withoutCurrent(s Set, source string) Choice {
	if !f.providesFingerprint(s.Contexts[s.Current]) {
		return Choice{}
	}
	return Choice{Note: fmt.Sprintf("this command is not end-to-end, because %s overrides the context %s", source, s.Current)}
}

// providesFingerprint reports whether only the context has a fingerprint, so that a command is end-to-end
// with it, and not without it.
func (f File) providesFingerprint(c Context) bool {
	return c.Fingerprint != "" && f.getenv("DSV_FINGERPRINT") == ""
}

// ChildContext returns the DSV_CONTEXT for the programs that a command starts, or "" if they need none.
// It keeps a nested dsvctl from using a context that the command has not used.
func (f File) ChildContext(c Choice, project string) string {
	if c.Name != "" {
		return c.Name
	}
	if s, err := f.Load(); err == nil && s.Current == "" && project == "" {
		return ""
	}
	return None
}

// clusterVariables belong to the cluster of DSV_ADDR.
var clusterVariables = []string{
	"DSV_ADDR", "DSV_CA", "DSV_CA_PEM", "DSV_NAMESPACE", "DSV_TOKEN", "DSV_TOKEN_FILE", "DSV_ADMIN_TOKEN", "DSV_ADMIN_TOKEN_FILE",
	"DSV_JWT", "DSV_JWT_FILE", "DSV_BINDING", "DSV_AUDIENCE", "DSV_FINGERPRINT", "DSV_GATEWAY_TOKEN_FILE",
}

// Env returns the environment that goes with the choice. It lacks the variables of another cluster, whose token
// must not go to this one.
func (c Choice) Env(getenv func(string) string) func(string) string {
	return func(name string) string {
		if c.overrulesEnv && slices.Contains(clusterVariables, name) {
			return ""
		}
		return getenv(name)
	}
}

func envAddrs(getenv func(string) string) Addrs {
	if text := getenv("DSV_ADDR"); text != "" {
		return strings.Split(text, ",")
	}
	return nil
}
