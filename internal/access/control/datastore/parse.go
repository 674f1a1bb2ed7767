package datastore

import (
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/parse"
)

var conditionSyntax = regexp.MustCompile(`(?s)^ *(\w+) *(\^=|<=|>=|<|>|==?| has any | has all ) *(.*)$`)

// ParseCondition reads a condition in one of these forms. The error is of dsv.KindInvalid.
//
//	FIELD=VALUE
//	FIELD^=PREFIX
//	FIELD has any A,B
//	FIELD has all A,B
//	FIELD<TIME, and likewise with <=, =, >= and >
//
// A time is "never", a date, which stands for that whole day in UTC, or what [parse.ZonedTime] takes, such as "now+7d".
// A time that could mean either the past or the future is refused.
func (t *Type[T]) ParseCondition(text string, now time.Time) (Condition, error) {
	parts := conditionSyntax.FindStringSubmatch(text)
	if parts == nil {
		return Condition{}, invalid("must be like FIELD=VALUE, FIELD^=PREFIX, FIELD<TIME, 'FIELD has any A,B' or "+
			"'FIELD has all A,B'; the fields are %s", strings.Join(t.fieldNames(), ", "))
	}
	f, err := t.field(parts[1])
	if err != nil {
		return Condition{}, err
	}
	operator, value := strings.TrimSpace(parts[2]), parts[3]
	if f.shape == timeShape {
		return f.parseTimeCondition(operator, value, now)
	}
	return f.parseTextCondition(operator, value)
}

func (f Field[T]) parseTextCondition(operator, value string) (Condition, error) {
	switch operator {
	case "=", "==":
		if f.shape == setShape && strings.Contains(value, ",") {
			return Condition{}, invalid("has several values after =: write '%s has any A,B' or '%[1]s has all A,B'", f.name)
		}
		return Condition{Field: f.name, Op: Equal, Values: []string{value}}, nil
	case "^=":
		return Condition{Field: f.name, Op: HasPrefix, Values: []string{value}}, nil
	case "has any":
		return Condition{Field: f.name, Op: HasAny, Values: splitList(value)}, nil
	case "has all":
		return Condition{Field: f.name, Op: HasAll, Values: splitList(value)}, nil
	}
	return Condition{}, f.errOperator()
}

func splitList(list string) []string {
	var values []string
	for value := range strings.SplitSeq(list, ",") {
		if value = strings.TrimSpace(value); value != "" {
			values = append(values, value)
		}
	}
	return values
}

func (f Field[T]) parseTimeCondition(operator, value string, now time.Time) (Condition, error) {
	first, last, ok := parseTime(strings.TrimSpace(value), now)
	c := Condition{Field: f.name, Op: Between, From: math.MinInt64, To: Never}
	switch operator {
	case "=", "==":
		c.From, c.To = first, last
	case "<":
		c.To = first - 1
	case "<=":
		c.To = last
	case ">=":
		c.From = first
	case ">":
		if last == Never {
			return Condition{}, invalid("no time is after never: write %s=never", f.name)
		}
		c.From = last + 1
	default:
		return Condition{}, f.errOperator()
	}
	if !ok {
		return Condition{}, invalid(
			"%s needs a time like now, now+7d, now-12h, never, 2026-12-15 or 2026-12-15T14:30:00Z", f.name)
	}
	return c, nil
}

// parseTime returns the first and the last microsecond that a text stands for.
func parseTime(text string, now time.Time) (first, last int64, ok bool) {
	if text == "never" {
		return Never, Never, true
	}
	if date, err := time.Parse(time.DateOnly, text); err == nil {
		return date.UnixMicro(), date.Add(parse.Day).UnixMicro() - 1, true
	}
	at, err := parse.ZonedTime(text, now, parse.Past)
	ahead, _ := parse.ZonedTime(text, now, parse.Future)
	return at.UnixMicro(), at.UnixMicro(), err == nil && at.Equal(ahead)
}
