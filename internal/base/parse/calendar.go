package parse

import (
	"errors"
	"slices"
	"strings"
	"time"
)

var (
	errOrder   = errors.New("must begin with the year, as in 2026-12-15: countries differ in the order of day and month")
	errNoSuch  = errors.New("must be a date and a time of day that exist")
	errWeekday = errors.New("must name the weekday on which its date falls")
	errZone    = errors.New("must name its zone as UTC or as an offset such as +01:00: that abbreviation is unknown or has several meanings")
)

// calendar holds the parts of a date and time. A part that the text lacks is empty.
type calendar struct {
	year, month, day string // The month is digits or a name.
	weekday          string
	word             string // today, yesterday or tomorrow

	hour, minute, second, fraction string
	meridiem                       string // am or pm

	sign, offsetHours, offsetMinutes string
	zone                             string
}

var (
	months   = []string{"january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november", "december"}
	weekdays = []string{"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"}
)

// indexOfName returns the index of the name that a word of at least three letters begins, or -1.
func indexOfName(names []string, word string) int {
	return slices.IndexFunc(names, func(name string) bool { return len(word) >= 3 && strings.HasPrefix(name, word) })
}

var (
	yearLastSyntax = pattern(`^\d\d?[./-]\d\d?[./-]\d{2,4}\b`)
	// decoration matches what is ignored around a time: openssl's field name, and Go's monotonic clock reading.
	decoration = pattern(`^not(?:after|before)=| m=[+-][\d.]+$`)
	// zoneComment is the name of a zone that JavaScript, Java, Go and mail add to its offset.
	zoneComment = pattern(`([+-]\d\d:?\d\d) ?(?:\([^()]*\)|\[[^\[\]]*\]| [+-]\d\d(?:\d\d)?)$`)

	basicSyntax   = pattern(`^(\d{4})(\d\d)(\d\d)(?:t?(\d\d)(\d\d)(\d\d)(?:[.,](\d+))?)?`)
	dateSyntax    = pattern(`^(\d{4})[/-](\d\d?)[/-](\d\d?)(?:t(\d))?`)
	logDateSyntax = pattern(`^(\d\d?)[/-]([a-z]{3})[/-](\d{4}):?`)
	clockSyntax   = pattern(`^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?`)
	hourSyntax    = pattern(`^(\d\d?) ?([ap]m)\b`)
	offsetSyntax  = pattern(`^(?:utc|gmt)?([+-])(?:(\d\d):?(\d\d)|(\d\d?))`)
	yearSyntax    = pattern(`^\d{4}\b`)
	daySyntax     = pattern(`^(\d\d?)(?:st|nd|rd|th)?\b`)
	zoneSyntax    = pattern(`^(?:z|utc|wib|wita|[a-z]{1,4}t)$`)
	wordSyntax    = pattern(`^[a-z]+`)
)

// readCalendar finds the parts of a date and time, in any order. No part may come twice.
func readCalendar(text string) (*calendar, error) {
	text = strings.ToLower(text)
	if yearLastSyntax().MatchString(text) {
		return nil, errOrder
	}
	text = decoration().ReplaceAllString(text, "")
	text = zoneComment().ReplaceAllString(text, "$1")
	c := &calendar{}
	for text != "" {
		length, ok := c.readPart(text)
		splitsNumber := ok && length < len(text) && isDigit(text[length-1]) && isDigit(text[length])
		if !ok || splitsNumber {
			return nil, errTime
		}
		text = strings.TrimLeft(text[length:], ", ")
	}
	if !c.isComplete() {
		return nil, errTime
	}
	return c, nil
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

// readPart reads the part at the beginning of a text, and returns its length.
func (c *calendar) readPart(text string) (length int, ok bool) {
	if m := basicSyntax().FindStringSubmatch(text); m != nil {
		return len(m[0]), fill(m[1:], &c.year, &c.month, &c.day, &c.hour, &c.minute, &c.second, &c.fraction)
	}
	if m := dateSyntax().FindStringSubmatch(text); m != nil {
		return len(m[0]) - len(m[4]), fill(m[1:], &c.year, &c.month, &c.day)
	}
	if m := logDateSyntax().FindStringSubmatch(text); m != nil {
		return len(m[0]), fill(m[1:], &c.day, &c.month, &c.year)
	}
	if m := clockSyntax().FindStringSubmatch(text); m != nil {
		return len(m[0]), fill(m[1:], &c.hour, &c.minute, &c.second, &c.fraction)
	}
	if m := hourSyntax().FindStringSubmatch(text); m != nil {
		return len(m[0]), fill(m[1:], &c.hour, &c.meridiem)
	}
	if m := offsetSyntax().FindStringSubmatch(text); m != nil {
		// After a zone's name or before a unit, the number could be meant as a distance from that time.
		ok := c.hour != "" && c.zone == "" && !wordSyntax().MatchString(text[len(m[0]):])
		return len(m[0]), ok && fill([]string{m[1], m[2] + m[4], m[3]}, &c.sign, &c.offsetHours, &c.offsetMinutes)
	}
	if m := yearSyntax().FindStringSubmatch(text); m != nil {
		return len(m[0]), fill(m, &c.year)
	}
	if m := daySyntax().FindStringSubmatch(text); m != nil {
		return len(m[0]), fill(m[1:], &c.day)
	}
	word := wordSyntax().FindString(text)
	return len(word), word != "" && c.readWord(word)
}

func (c *calendar) readWord(word string) bool {
	into := &c.zone
	switch {
	case word == "at":
		return true
	case word == "noon":
		return fill([]string{"12", "pm"}, &c.hour, &c.meridiem)
	case word == "am" || word == "pm":
		into = &c.meridiem
	case word == "today" || word == "yesterday" || word == "tomorrow":
		into = &c.word
	case indexOfName(months, word) >= 0:
		into = &c.month
	case indexOfName(weekdays, word) >= 0:
		into = &c.weekday
	case zoneHours[word] == 0 && !zoneSyntax().MatchString(word):
		return false
	}
	return fill([]string{word}, into)
}

// fill stores the values that are not empty. It reports false if one of their parts is taken.
func fill(values []string, parts ...*string) bool {
	for i, part := range parts {
		if values[i] == "" {
			continue
		}
		if *part != "" {
			return false
		}
		*part = values[i]
	}
	return true
}

func (c *calendar) isComplete() bool {
	if c.meridiem != "" && c.hour == "" {
		return false
	}
	if c.year+c.month+c.day != "" {
		return c.month != "" && c.day != "" && c.word == ""
	}
	return c.word+c.weekday+c.hour != "" && (c.word == "" || c.weekday == "")
}

// allowsDirection reports whether a word such as last or next may stand beside the parts.
func (c *calendar) allowsDirection(direction Direction) bool {
	return c.month == "" && (c.weekday != "" || c.word == "yesterday" && direction == Past)
}

// resolve returns the time, and takes the missing parts from now.
func (c *calendar) resolve(now time.Time, direction Direction) (t time.Time, depends dependence, err error) {
	if c.year == "" {
		depends |= onClock
	}
	keepsClock := c.hour == "" && c.month == "" && c.word != "today"
	if c.sign == "" && c.zone == "" && (!keepsClock || c.weekday != "") {
		depends |= onZone
	}
	zone, err := c.location(now)
	if err != nil {
		return time.Time{}, 0, err
	}
	now = now.In(zone)
	date, err := c.date(now, direction)
	if err != nil {
		return time.Time{}, 0, err
	}
	hour, minute, second := now.Clock()
	nanosecond := now.Nanosecond()
	if !keepsClock {
		hour, minute, second, nanosecond = number(c.hour), number(c.minute), number(c.second), nanoseconds(c.fraction)
	}
	if hour > 23 || minute > 59 || second > 59 || c.meridiem != "" && (hour < 1 || hour > 12) {
		return time.Time{}, 0, errNoSuch
	}
	switch c.meridiem {
	case "am":
		hour %= 12
	case "pm":
		hour = hour%12 + 12
	}
	return time.Date(date.Year(), date.Month(), date.Day(), hour, minute, second, nanosecond, zone), depends, nil
}

// date returns the day, as midnight in UTC.
func (c *calendar) date(now time.Time, direction Direction) (time.Time, error) {
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	weekday := time.Weekday(indexOfName(weekdays, c.weekday))
	switch {
	case c.word == "yesterday":
		return today.AddDate(0, 0, -1), nil
	case c.word == "tomorrow":
		return today.AddDate(0, 0, 1), nil
	case c.month == "" && c.weekday != "":
		date := today.AddDate(0, 0, int(direction))
		for date.Weekday() != weekday {
			date = date.AddDate(0, 0, int(direction))
		}
		return date, nil
	case c.month == "":
		return today, nil
	}
	month := time.Month(max(number(c.month), indexOfName(months, c.month)+1))
	year := number(c.year)
	if c.year == "" {
		year = today.Year()
		if time.Date(year, month, number(c.day), 0, 0, 0, 0, time.UTC).Compare(today) == -int(direction) {
			year += int(direction)
		}
	}
	date := time.Date(year, month, number(c.day), 0, 0, 0, 0, time.UTC)
	if date.Month() != month || date.Day() != number(c.day) {
		return time.Time{}, errNoSuch
	}
	if c.weekday != "" && date.Weekday() != weekday {
		return time.Time{}, errWeekday
	}
	return date, nil
}

// zoneHours has the abbreviations that are commonly read in one way. CST, IST and BST are not among them.
var zoneHours = map[string]int{
	"z": 0, "ut": 0, "utc": 0, "gmt": 0, "wet": 0, "west": 1, "cet": 1, "cest": 2, "eet": 2, "eest": 3, "msk": 3,
	"hkt": 8, "sgt": 8, "awst": 8, "jst": 9, "kst": 9, "aest": 10, "aedt": 11, "nzst": 12, "nzdt": 13,
	"edt": -4, "est": -5, "cdt": -5, "mdt": -6, "mst": -7, "pdt": -7, "pst": -8,
}

// location returns the zone of the text. An offset takes precedence over an abbreviation, and the abbreviations of the
// reader's own zone over all others.
func (c *calendar) location(now time.Time) (*time.Location, error) {
	if c.sign != "" {
		if number(c.offsetHours) > 23 || number(c.offsetMinutes) > 59 {
			return nil, errNoSuch
		}
		return time.FixedZone("", number(c.sign+"1")*(3600*number(c.offsetHours)+60*number(c.offsetMinutes))), nil
	}
	if c.zone == "" {
		return now.Location(), nil
	}
	year := number(c.year)
	if c.year == "" {
		year = now.Year()
	}
	for _, season := range []time.Month{time.January, time.July} {
		name, offset := time.Date(year, season, 1, 0, 0, 0, 0, now.Location()).Zone()
		if strings.EqualFold(name, c.zone) {
			return time.FixedZone(name, offset), nil
		}
	}
	hours, ok := zoneHours[c.zone]
	if !ok {
		return nil, errZone
	}
	return time.FixedZone(strings.ToUpper(c.zone), 3600*hours), nil
}
