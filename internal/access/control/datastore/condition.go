package datastore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Op is the test that a Condition makes.
type Op uint8

// The tests. A set passes Equal and HasPrefix if one of its strings does.
const (
	Equal     Op = iota + 1 // The field is the one value.
	HasPrefix               // The field begins with the one value.
	HasAny                  // The field has at least one of the values.
	HasAll                  // The field has all of the values.
	Between                 // The time is From, To, or between them.
)

// Condition is a test of one field.
type Condition struct {
	Field    string
	Op       Op
	Values   []string
	From, To int64 // in microseconds of Unix time
}

// The limits of a query.
const (
	MaxConditions = 16
	MaxValues     = 64  // of one condition
	MaxValue      = 768 // bytes
)

func invalid(format string, args ...any) error {
	return dsv.Invalid("where", fmt.Sprintf(format, args...))
}

func (t *Type[T]) field(name string) (Field[T], error) {
	i := slices.IndexFunc(t.fields, func(f Field[T]) bool { return f.name == name })
	if i < 0 {
		return Field[T]{}, invalid("a %s has no field %.32q; use %s", t.name, name, strings.Join(t.fieldNames(), ", "))
	}
	return t.fields[i], nil
}

// span is a range of the index rows with a prefix. If from and to are set, it has only the keys in [from, to).
type span struct{ prefix, from, to string }

func (s span) endsBefore(key string) bool { return s.to != "" && key >= s.to }

func (s span) covers(key string) bool {
	return strings.HasPrefix(key, s.prefix) && key >= s.from && !s.endsBefore(key)
}

// clause holds for an item that has an index row in at least one of the spans.
type clause []span

func (c clause) covers(key string) bool {
	return slices.ContainsFunc(c, func(s span) bool { return s.covers(key) })
}

// compile translates conditions into clauses. An item passes all clauses exactly if it passes all conditions.
func (t *Type[T]) compile(where []Condition) ([]clause, error) {
	if len(where) > MaxConditions {
		return nil, invalid("has more than %d conditions", MaxConditions)
	}
	var clauses []clause
	for _, c := range where {
		if err := t.check(c); err != nil {
			return nil, err
		}
		clauses = append(clauses, t.clausesOf(c)...)
	}
	return clauses, nil
}

func (t *Type[T]) check(c Condition) error {
	f, err := t.field(c.Field)
	if err != nil {
		return err
	}
	takesList := c.Op == HasAny || c.Op == HasAll
	switch {
	case c.Op < Equal || c.Op > Between:
		return invalid("has no test for %s", f.name)
	case (f.shape == timeShape) != (c.Op == Between):
		return f.errOperator()
	case c.Op == Between:
		return nil
	case takesList && (len(c.Values) == 0 || len(c.Values) > MaxValues):
		return invalid("must list 1 to %d values for %s", MaxValues, f.name)
	case !takesList && len(c.Values) != 1:
		return invalid("must have one value for %s", f.name)
	case slices.ContainsFunc(c.Values, func(v string) bool { return len(v) > MaxValue }):
		return invalid("has a value of more than %d bytes for %s", MaxValue, f.name)
	}
	return nil
}

func (f Field[T]) errOperator() error {
	if f.shape == timeShape {
		return invalid("%s is a time: use =, <, <=, > or >=", f.name)
	}
	return invalid("%s is not a time: use =, ^=, has any or has all", f.name)
}

func (t *Type[T]) clausesOf(c Condition) []clause {
	var exact clause
	for _, value := range slices.Compact(slices.Sorted(slices.Values(c.Values))) {
		exact = append(exact, span{prefix: t.indexKey(c.Field, value, "")})
	}
	switch c.Op {
	case HasPrefix:
		return []clause{{{prefix: t.valuePrefix(c.Field, c.Values[0])}}}
	case HasAll:
		return slices.Collect(slices.Chunk(exact, 1))
	case Between:
		const afterSeparator = ";"
		return []clause{{{
			prefix: t.valuePrefix(c.Field, ""),
			from:   t.valuePrefix(c.Field, timeValue(c.From)),
			to:     t.valuePrefix(c.Field, timeValue(c.To)) + afterSeparator,
		}}}
	}
	return []clause{exact}
}

// matches reports whether all clauses hold for an item. It reads no index row.
func (t *Type[T]) matches(item T, clauses []clause) bool {
	if len(clauses) == 0 {
		return true
	}
	keys := t.indexKeys(item)
	for _, c := range clauses {
		if !slices.ContainsFunc(keys, c.covers) {
			return false
		}
	}
	return true
}
