package parse

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// Direction says on which side of now a time lies whose text leaves that open, such as 48h or friday.
type Direction int

// The directions.
const (
	Past   Direction = -1
	Future Direction = 1
)

var (
	errTime      = errors.New("must be a time such as 2026-12-15T14:30:00Z, '2026-12-15 14:30', 2026-12-15, '2 hours ago' or 'in 7 days'")
	errTimestamp = errors.New("must be a date and time with a zone, such as 2026-12-15T14:30:00Z")
	errNoZone    = errors.New("must be a time with a zone, such as 2026-12-15T14:30:00Z")
	errYear      = errors.New("must be a time in the years 1970 to 9999")
)

// dependence says whether a parsed time depends on the reader's clock or zone.
type dependence int

const (
	onClock dependence = 1 << iota
	onZone
)

// Time reads a point in time. A text without a zone is in the zone of now. It takes
//   - dates and times by ISO 8601, and as date, git, journalctl, openssl, Python, Go, JavaScript and mail write them,
//   - Unix time in seconds or milliseconds,
//   - a distance from now: 48h, 2 hours ago, in 3 days, -1h, now+7d, last week,
//   - now, today, yesterday, tomorrow and weekdays, with or without a time of day.
//
// A date and the word today stand for the beginning of that day. Other words keep the time of day of now.
func Time(text string, now time.Time, direction Direction) (time.Time, error) {
	t, _, err := readTime(text, now, direction)
	return t, err
}

// ZonedTime is Time for a reader who does not know the writer's zone, such as a server. It refuses a text that needs it.
func ZonedTime(text string, now time.Time, direction Direction) (time.Time, error) {
	t, depends, err := readTime(text, now.UTC(), direction)
	if err == nil && depends&onZone != 0 {
		return time.Time{}, errNoZone
	}
	return t, err
}

// Timestamp is Time for a text that is kept, such as a template. It refuses one whose meaning depends on when or
// where it is read.
func Timestamp(text string) (time.Time, error) {
	anyTime := time.Date(2000, time.June, 15, 0, 0, 0, 0, time.UTC)
	t, depends, err := readTime(text, anyTime, Past)
	if depends != 0 || errors.Is(err, errTime) {
		return time.Time{}, errTimestamp
	}
	return t, err
}

func readTime(text string, now time.Time, direction Direction) (t time.Time, depends dependence, err error) {
	if len(text) > maxText {
		return time.Time{}, 0, errTime
	}
	t, err = time.Parse(time.RFC3339Nano, text)
	if err != nil {
		t, depends, err = readSpelling(strings.Join(strings.Fields(text), " "), now, direction)
	}
	if err == nil && (t.Year() < 1970 || t.UTC().Year() > 9999) {
		err = errYear
	}
	if err != nil {
		return time.Time{}, depends, err
	}
	return t, depends, nil
}

var (
	unixSyntax     = pattern(`^(?:@(\d{1,11})|(\d{9,10}))(?:\.(\d+))?$|^@?(\d{10})(\d{3})$`)
	distanceSyntax = pattern(`(?i)^(last |next |in |(?:now ?)?[+-] ?)?(.+?)( ago| from now)?$`)
)

// readSpelling takes a text whose words are separated by single blanks.
func readSpelling(text string, now time.Time, direction Direction) (time.Time, dependence, error) {
	if strings.EqualFold(text, "now") {
		return now, onClock, nil
	}
	if m := unixSyntax().FindStringSubmatch(text); m != nil {
		seconds, _ := strconv.ParseInt(m[1]+m[2]+m[4], 10, 64) // The syntax admits at most 11 digits.
		return time.Unix(seconds, int64(nanoseconds(m[3]+m[5]))).In(now.Location()), 0, nil
	}
	m := distanceSyntax().FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, 0, errTime
	}
	before, body, after := strings.ToLower(m[1]), m[2], strings.ToLower(m[3])
	back := before == "last " || strings.Contains(before, "-") || after == " ago"
	ahead := before == "next " || before == "in " || strings.Contains(before, "+") || after == " from now"
	switch {
	case back && ahead:
		return time.Time{}, 0, errTime
	case back:
		direction = Past
	case ahead:
		direction = Future
	}
	if (before == "last " || before == "next ") && unitOf(strings.ToLower(body)) != 0 {
		body = "1" + body
	}
	terms, err := termsOf(body)
	isTimeOfDay := !back && !ahead && clockSyntax().MatchString(body)
	if err == nil && !isTimeOfDay {
		t, err := shift(now, terms, direction)
		return t, onClock, err
	}
	if errors.Is(err, errCapitalM) {
		return time.Time{}, 0, err
	}
	c, err := readCalendar(body)
	if err != nil {
		return time.Time{}, 0, err
	}
	if (back || ahead) && !c.allowsDirection(direction) {
		return time.Time{}, 0, errTime
	}
	return c.resolve(now, direction)
}

// shift moves a time by a duration. Whole months and years follow the calendar, and end on a month's last day
// where it lacks the day that they began on.
func shift(t time.Time, terms []term, direction Direction) (time.Time, error) {
	if _, err := sum(terms); err != nil {
		return time.Time{}, err
	}
	months := 0
	var rest []term
	for _, term := range terms {
		count, err := strconv.Atoi(term.amount)
		switch {
		case err == nil && term.unit == year:
			months += 12 * count
		case err == nil && term.unit == month:
			months += count
		default:
			rest = append(rest, term)
		}
	}
	if months != 0 {
		moved := t.AddDate(0, int(direction)*months, 0)
		if moved.Day() != t.Day() {
			moved = moved.AddDate(0, 0, -moved.Day())
		}
		t = moved
	}
	d, err := sum(rest)
	return t.Add(time.Duration(direction) * d), err
}

// nanoseconds reads the digits after a decimal point.
func nanoseconds(fraction string) int {
	return number((fraction + "000000000")[:9])
}

// number reads a few digits that a syntax has matched. The empty text is 0.
func number(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}
