package console

import (
	"context"
	"encoding/json"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/review"
	"github.com/dsvault/dsv/internal/audit/inquiry"
)

// AskPath, followed by a name, is where the pages post a question whose answer they must not work out themselves. The
// program that serves the pages answers it with the code that dsvctl uses.
const AskPath = Path + "ask/"

// MaxQuestion is the size of the largest body that [Ask] takes.
const MaxQuestion = 16 << 10

// Cluster answers with the rights of the person who asks.
type Cluster interface {
	inquiry.Cluster
	inquiry.Scanner
	WhoAmI(ctx context.Context) (dsv.Identity, error)
	ReviewAccess(ctx context.Context, q dsv.ReviewQuery) (dsv.AccessReview, error)
}

// question has the fields of all questions.
type question struct {
	Verbs     []string
	Namespace string
	Below     bool
	Caller    string
	Target    string
	Since     time.Time
	Until     time.Time
	Compare   bool
}

// Ask answers a request to AskPath with something that encodes as JSON. No error quotes the body.
func Ask(ctx context.Context, c Cluster, name string, body []byte) (any, error) {
	var q question
	if len(body) > MaxQuestion || json.Unmarshal(body, &q) != nil {
		return nil, errMalformed
	}
	switch name {
	case "rights":
		return askRights(ctx, c)
	case "left-out":
		return askLeftOut(ctx, c, q)
	case "review":
		return askReview(ctx, c, q)
	case "is-caller", "callers", "leaks":
		return askOfCaller(ctx, c, name, q)
	}
	return nil, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no such question")
}

// right is a rule in the form of [auth.Pattern.Regexps].
type right struct {
	Verbs  []string `json:"verbs"`
	Only   string   `json:"only"`
	Except []string `json:"except,omitempty"`
}

// askRights returns the rules by which the pages decide what they offer.
func askRights(ctx context.Context, c Cluster) (any, error) {
	me, err := c.WhoAmI(ctx)
	rights := []right{}
	for _, rule := range me.Rules {
		pattern, _ := auth.ParsePattern(rule.Prefix) // One that does not parse covers nothing.
		if only, except := pattern.Regexps(); only != "" {
			rights = append(rights, right{rule.Verbs, only, except})
		}
	}
	return map[string][]right{"rights": rights}, err
}

// askLeftOut says what an answer about a namespace omits without an error. The namespace "" stands for all.
func askLeftOut(ctx context.Context, c Cluster, q question) (any, error) {
	verbs, err := auth.ParseVerbs(q.Verbs)
	if err != nil {
		return nil, err
	}
	tree, err := auth.ParsePrefix(q.Namespace)
	if err != nil {
		return nil, err
	}
	id, err := c.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	me := auth.CallerWith(id.Rules)
	var omitted struct {
		Partial   bool          `json:"partial"`
		Protected dsv.Protected `json:"protected,omitempty"`
	}
	if q.Below {
		omitted.Partial = me.AllowTree(verbs, tree) != nil
	} else {
		omitted.Partial = me.AllowNamespace(verbs, tree.Namespace()) != nil
	}
	isHeldBack := !id.EndToEnd && verbs != auth.Audit // Protection hides no audit record.
	if isHeldBack && (q.Below || id.Protected.Covers(q.Namespace)) {
		omitted.Protected = id.Protected.Touching(q.Namespace)
	}
	return omitted, nil
}

// askReview returns a review together with its CSV, so that a download has what the page shows.
func askReview(ctx context.Context, c Cluster, q question) (any, error) {
	r, err := c.ReviewAccess(ctx, dsv.ReviewQuery{Target: q.Target, Since: q.Since, Until: q.Until, Verbs: q.Verbs})
	if err != nil {
		return nil, err
	}
	return map[string]any{"review": r, "verdict": review.Verdict(r), "csv": string(review.CSV(r))}, nil
}

func askOfCaller(ctx context.Context, c Cluster, name string, q question) (any, error) {
	if q.Caller == "" {
		return nil, dsv.Invalid("caller", "is empty: give the id or the name of a token or login")
	}
	switch name {
	case "is-caller":
		isKnown, err := inquiry.IsCaller(ctx, c, q.Caller)
		return map[string]bool{"known": isKnown}, err
	case "callers":
		callers, err := inquiry.Identify(ctx, c, q.Caller, nil)
		return map[string][]inquiry.Caller{"callers": callers}, err
	}
	leaks, err := inquiry.Leaks(ctx, c, q.Caller, q.Since)
	if q.Compare {
		for _, leak := range leaks {
			for i := range leak.Exposed {
				leak.Exposed[i].Compare(ctx, c)
			}
		}
	}
	return map[string][]inquiry.Leak{"leaks": leaks}, err
}
