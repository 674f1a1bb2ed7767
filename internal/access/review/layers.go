package review

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// span is a time in which the target has inherited from a layer. Zero times leave it open.
type span struct {
	from, until        dsv.Time
	startedBy, endedBy string
}

// layers are the secrets outside of a target that its environments have inherited.
type layers struct {
	targets []auth.Target
	spans   map[string][]span // by namespace
	gaps    []dsv.ReviewGap
}

func (l *layers) add(layer auth.Target, s span) {
	if !slices.Contains(l.targets, layer) {
		l.targets = append(l.targets, layer)
	}
	l.spans[layer.Root()] = append(l.spans[layer.Root()], s)
}

// addEnvironment adds the lists that an environment has recorded.
func (l *layers) addEnvironment(target auth.Target, ns dsv.Namespace, recorded *metapb.Inheritance) {
	changes := recorded.GetChanges()
	for i, change := range changes {
		s := span{from: dsv.TimeOf(change.GetMade().GetAtUs()), startedBy: change.GetMade().GetBy()}
		if i == 0 && recorded.GetTrimmed() && target.Reaches(ns) {
			detail := fmt.Sprintf("the layers that %v had before %s are no longer known", ns, timeText(s.from))
			l.gaps = append(l.gaps, dsv.ReviewGap{Kind: dsv.ReviewHistory, Until: s.from, Detail: detail})
		}
		if i+1 < len(changes) {
			s.until = dsv.TimeOf(changes[i+1].GetMade().GetAtUs())
			s.endedBy = changes[i+1].GetMade().GetBy()
		}
		for _, layer := range meta.LayersOf(change.GetTo()) {
			if inherited, ok := target.InLayer(ns, layer); ok {
				l.add(inherited, s)
			}
		}
	}
}

// clip returns the parts of a right in which its layer was inherited.
func (l *layers) clip(r *right) (parts []*right) {
	if r.Layer == "" {
		return []*right{r}
	}
	for _, s := range joined(l.spans[r.Layer]) {
		part := *r
		if s.from.After(r.From.Time) {
			part.From, part.GrantedBy = s.from, s.startedBy
		}
		if until := earliest(r.Until, s.until); until != r.Until {
			part.Until, part.EndedBy = until, s.endedBy
		}
		if part.Until.IsZero() || part.From.Before(part.Until.Time) {
			parts = append(parts, &part)
		}
	}
	return parts
}

// joined sorts spans, and joins those that overlap or touch.
func joined(spans []span) (all []span) {
	slices.SortFunc(spans, func(a, b span) int {
		return cmp.Or(a.from.Compare(b.from.Time), cmp.Compare(a.startedBy, b.startedBy))
	})
	for _, s := range spans {
		last := len(all) - 1
		switch {
		case last < 0 || !all[last].until.IsZero() && all[last].until.Before(s.from.Time):
			all = append(all, s)
		case earliest(all[last].until, s.until) != s.until:
			all[last].until, all[last].endedBy = s.until, s.endedBy
		}
	}
	return all
}
