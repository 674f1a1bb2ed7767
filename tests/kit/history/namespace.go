package history

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/dsvault/dsv"
)

// Namespaces is a history whose model is a whole namespace. So it also knows batches, lists, undelete,
// destroy and if_version. Its clock counts events: on simulated time many have the same instant.
type Namespaces struct {
	mu    sync.Mutex
	clock int64
	ops   map[dsv.Namespace][]porcupine.Operation
}

// Request is a list of gets or of writes that happen together. Without any it asks for all names.
type Request struct {
	NS  dsv.Namespace
	Ops []dsv.Op
}

// Writes reports whether the request may change something.
func (q Request) Writes() bool { return len(q.Ops) > 0 && q.Ops[0].Kind != dsv.OpGet }

func (q Request) String() string {
	if len(q.Ops) == 0 {
		return "list"
	}
	var all []string
	for _, o := range q.Ops {
		s := fmt.Sprintf("%s %s %s", o.Kind, o.Key, o.Value.Reveal())
		if o.Version > 0 || o.Kind == dsv.OpDestroy {
			s += fmt.Sprint(o.Version, o.Versions)
		}
		if o.IfVersion != nil {
			s += fmt.Sprint(" if ", *o.IfVersion)
		}
		all = append(all, s)
	}
	return strings.Join(all, ", ")
}

// Answer is what a client was told, as a text that the model can make too.
type Answer string

// Answers that tell nothing about the state.
const (
	Nothing Answer = "no effect"
	Maybe   Answer = "unknown"
)

// Refused is the answer for a false precondition, or a version that is not there.
func Refused(c dsv.Code) Answer { return Answer(c) }

// Wrote is the answer of writes.
func Wrote(list ...dsv.Written) (a Answer) {
	for _, w := range list {
		a += Answer(fmt.Sprintf("v%d ", w.Version))
	}
	return a
}

// Read is the answer of gets.
func Read(list ...dsv.Found) (a Answer) {
	for _, f := range list {
		a += Answer(fmt.Sprintf("v%d=%s ", f.Version, f.Value.Reveal()))
	}
	return a
}

// Listed is the answer of a list that has the deleted names too.
func Listed(list ...dsv.Name) (a Answer) {
	for _, n := range list {
		a += Answer(fmt.Sprintf("%s:v%d:%v ", n.Key, n.Version, !n.Deleted))
	}
	return a
}

// Begin notes that a request is sent now. The caller calls end once, when it has the answer. by is
// who gave that, for the report.
func (h *Namespaces) Begin(q Request) (end func(a Answer, by string)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	call, began := h.clock, time.Now()
	return func(a Answer, by string) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.clock++
		const clock = "15:04:05.000"
		op := porcupine.Operation{Input: q, Output: a, Call: call, Return: h.clock, Metadata: began.UTC().Format(clock) + " to " + time.Now().UTC().Format(clock) + " " + by}
		switch {
		case a == Nothing, a == Maybe && !q.Writes():
			return
		case a == Maybe:
			op.Return = math.MaxInt64
		}
		if h.ops == nil {
			h.ops = map[dsv.Namespace][]porcupine.Operation{}
		}
		h.ops[q.NS] = append(h.ops[q.NS], op)
	}
}

// secret is the state of one key. A destroyed version has the value "".
type secret struct {
	live   bool
	values []string
}

type namespace map[string]secret

// apply returns the state after a request, and its answer.
func (ns namespace) apply(q Request) (namespace, Answer) {
	var all Answer
	if len(q.Ops) == 0 {
		for _, key := range slices.Sorted(maps.Keys(ns)) {
			all += Listed(dsv.Name{Key: key, Version: uint64(len(ns[key].values)), Deleted: !ns[key].live})
		}
	}
	next := ns
	if q.Writes() {
		next = maps.Clone(ns)
	}
	for _, o := range q.Ops {
		s, do := ns[o.Key.String()], (*secret).write
		if o.Kind == dsv.OpGet {
			do = (*secret).get
		}
		a, refusal := do(&s, o)
		if refusal != "" {
			return ns, Refused(refusal)
		}
		if all += a; q.Writes() {
			next[o.Key.String()] = s
		}
	}
	return next, all
}

func (s *secret) get(o dsv.Op) (Answer, dsv.Code) {
	n := o.Version
	if n == 0 && s.live {
		n = uint64(len(s.values))
	}
	switch {
	case n == 0 || n > uint64(len(s.values)):
		return "", dsv.CodeNotFound
	case s.values[n-1] == "":
		return "", dsv.CodeDestroyed
	}
	return Read(dsv.Found{Version: n, Value: dsv.SecretOf([]byte(s.values[n-1]))}), ""
}

func (s *secret) write(o dsv.Op) (Answer, dsv.Code) {
	last, live := uint64(len(s.values)), uint64(0)
	if s.live {
		live = last
	}
	switch {
	case s.live && (o.Kind == dsv.OpCreate || o.Kind == dsv.OpUndelete):
		return "", dsv.CodeExists
	case !s.live && (o.Kind == dsv.OpUpdate || o.Kind == dsv.OpDelete), last == 0 && !o.HasValue(), len(o.Versions) > 0 && slices.Max(o.Versions) > last:
		return "", dsv.CodeNotFound
	case o.Kind == dsv.OpUndelete && s.values[last-1] == "":
		return "", dsv.CodeDestroyed
	case o.IfVersion != nil && *o.IfVersion != live:
		return "", dsv.CodeVersionMismatch
	}
	s.values = slices.Clone(s.values)
	switch {
	case o.HasValue():
		s.live, s.values, last = true, append(s.values, string(o.Value.Reveal())), last+1
	case o.Kind != dsv.OpDestroy:
		s.live = o.Kind == dsv.OpUndelete
	case o.All:
		s.live = false
		clear(s.values)
	default:
		for _, last = range o.Versions {
			s.values[last-1] = ""
		}
		s.live = s.live && s.values[len(s.values)-1] != ""
	}
	return Wrote(dsv.Written{Version: last}), ""
}

var namespaceModel = porcupine.NondeterministicModel{
	Init: func() []any { return []any{namespace{}} },
	Step: func(s, in, out any) []any {
		switch next, want := s.(namespace).apply(in.(Request)); out.(Answer) {
		case Maybe:
			return []any{s, next}
		case want:
			return []any{next}
		}
		return nil
	},
	Equal: func(a, b any) bool {
		return maps.EqualFunc(a.(namespace), b.(namespace), func(a, b secret) bool { return a.live == b.live && slices.Equal(a.values, b.values) })
	},
}

// Check returns an error unless the history is linearizable. That shows the requests around the first
// answer that no order explains.
func (h *Namespaces) Check() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for ns, ops := range h.ops {
		if result, info := porcupine.CheckOperationsVerbose(namespaceModel.ToModel(), ops, 0); result != porcupine.Ok {
			return fmt.Errorf("the history of %s (%d requests) is not linearizable; those with a ? fit no order:%s", ns, len(ops), around(ops, info))
		}
	}
	return nil
}

// around lists ops, which are in the order of their answers, near the end of the longest order that fits.
func around(ops []porcupine.Operation, info porcupine.LinearizationInfo) (s string) {
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	first := 0
	for slices.Contains(longest, first) || ops[first].Output == Maybe {
		first++
	}
	for i := max(0, first-15); i < min(len(ops), first+5); i++ {
		mark := "?"
		if slices.Contains(longest, i) {
			mark = " "
		}
		s += fmt.Sprintf("\n%s %v: %v -> %v", mark, ops[i].Metadata, ops[i].Input, ops[i].Output)
	}
	return s
}
