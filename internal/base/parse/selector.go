package parse

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

// Limits of a selector. They admit all labels of a secret as they are printed.
const (
	maxSelector     = 64 << 10
	maxRequirements = 1024
)

var (
	errSelector = errors.New("must be a selector such as owner=billing, tier!=1, owner, !owner or 'env in (dev,prod)', " +
		"with commas between several and no empty value")
	errLongSelector = errors.New("must have at most 64 KiB and 1024 commas")
)

// Selector selects by labels, in the syntax of kubectl. Commas separate requirements, all of which must hold:
//
//	a=b  a==b  a!=b  a in (b,c)  a notin (b,c)  a  !a  a>1  a<1
//
// A name or a value may stand in double quotes, with \" and \\ inside. Labels may contain any character, so a part
// between commas also holds if it spells out a label as NAME=VALUE or NAME. Thus a printed list finds its secret.
type Selector struct {
	text string
	// requirements has the requirement that begins at each offset after a comma, if one does.
	requirements map[int]requirement
}

type requirement struct {
	name     string
	operator string // =, !=, <, >, ! or empty
	values   []string
	next     int // offset after the comma that ends it
}

const (
	quoted      = `"(?:[^"\\]|\\["\\])+"`
	bareName    = `[^ ,=!<>()"](?:[^,=!<>()"]*?[^ ,=!<>()"])??`
	labelName   = `(` + quoted + `|` + bareName + `)`
	listedValue = `(?:` + quoted + `|[^ ,()"](?:[^,()"]*[^ ,()"])?)`
)

var (
	existsSyntax  = pattern(`^ *(!?) *` + labelName + ` *,`)
	compareSyntax = pattern(`^ *` + labelName + ` *(?:(==?|!=) *(` + quoted + `|[^ ,="](?:[^,]*[^ ,])?)|([<>]) *(-?\d{1,15})) *,`)
	setSyntax     = pattern(`^ *` + labelName + ` +(in|notin) *\( *(` + listedValue + `(?: *, *` + listedValue + `)*) *\) *,`)
	valueSyntax   = pattern(listedValue)
	integerSyntax = pattern(`^-?\d{1,15}$`)
	// setAttempt finds a set that lacks its parentheses, or a part of them.
	setAttempt = pattern(`^[^=]* (?:not ?)?in(?: |\(|$)`)
	escapeSign = pattern(`\\(.)`)
)

// ParseSelector reads a selector. It refuses only a text that is neither in the syntax of kubectl nor a literal label:
// see [Selector.SyntaxError].
func ParseSelector(text string) (Selector, error) {
	if len(text) > maxSelector || strings.Count(text, ",") > maxRequirements {
		return Selector{}, errLongSelector
	}
	s := Selector{text: text + ",", requirements: map[int]requirement{}}
	for at := 0; at < len(s.text); at += strings.IndexByte(s.text[at:], ',') + 1 {
		if r, length := readRequirement(s.text[at:]); length > 0 {
			r.next = at + length
			s.requirements[at] = r
		}
	}
	name, value, hasValue := strings.Cut(text, "=")
	spellsLabel := name != "" && (value != "" || !hasValue && !setAttempt().MatchString(text))
	if err := s.SyntaxError(); err != nil && !spellsLabel {
		return Selector{}, err
	}
	return s, nil
}

// readRequirement reads up to a comma. The length is 0 if the text begins with no requirement.
func readRequirement(text string) (r requirement, length int) {
	if m := setSyntax().FindStringSubmatch(text); m != nil && !strings.HasSuffix(m[1], " not") {
		r = requirement{name: unquote(m[1]), operator: "="}
		if m[2] == "notin" {
			r.operator = "!="
		}
		for _, value := range valueSyntax().FindAllString(m[3], -1) {
			r.values = append(r.values, unquote(value))
		}
		return r, len(m[0])
	}
	if m := compareSyntax().FindStringSubmatch(text); m != nil {
		operator := strings.Replace(m[2]+m[4], "==", "=", 1)
		return requirement{name: unquote(m[1]), operator: operator, values: []string{unquote(m[3] + m[5])}}, len(m[0])
	}
	if m := existsSyntax().FindStringSubmatch(text); m != nil && (m[2][0] == '"' || !setAttempt().MatchString(m[2])) {
		return requirement{name: unquote(m[2]), operator: m[1]}, len(m[0])
	}
	return r, 0
}

func unquote(text string) string {
	if text[0] != '"' {
		return text
	}
	return escapeSign().ReplaceAllString(text[1:len(text)-1], "$1")
}

// SyntaxError returns an error if the text is not in the syntax of kubectl. Such a selector matches only the labels
// that it spells out.
func (s Selector) SyntaxError() error {
	for at := 0; at < len(s.text); at = s.requirements[at].next {
		if _, ok := s.requirements[at]; !ok {
			return errSelector
		}
	}
	return nil
}

// plain returns the name and the value of a selector that is just NAME=VALUE, or NAME with an empty value.
func (s Selector) plain() (name, value string, ok bool) {
	name, value, _ = strings.Cut(strings.TrimSuffix(s.text, ","), "=")
	r, ok := s.requirements[0]
	sameName := ok && r.name == name && r.next == len(s.text)
	sameValue := r.operator == "" || r.operator == "=" && r.values[0] == value && !strings.Contains(value, "=")
	return name, value, sameName && sameValue
}

// Matches reports whether a set of labels, none of which has an empty value, is selected.
func (s Selector) Matches(labels map[string]string) bool {
	reached := map[int]bool{0: true}
	for at := 0; at < len(s.text); at += strings.IndexByte(s.text[at:], ',') + 1 {
		if !reached[at] {
			continue
		}
		if r, ok := s.requirements[at]; ok && r.holds(labels[r.name]) {
			reached[r.next] = true
		}
		for name, value := range labels {
			rest, ok := strings.CutPrefix(s.text[at:], name)
			if ok && strings.HasPrefix(rest, "="+value+",") {
				reached[at+len(name)+len(value)+2] = true
			}
			if ok && strings.HasPrefix(rest, ",") && !strings.Contains(name, "=") {
				reached[at+len(name)+1] = true
			}
		}
	}
	return reached[len(s.text)]
}

// holds reports whether a label's value meets the requirement. The empty value means that the label is missing.
func (r requirement) holds(value string) bool {
	switch r.operator {
	case "":
		return value != ""
	case "!":
		return value == ""
	case "=":
		return slices.Contains(r.values, value)
	case "!=":
		return !slices.Contains(r.values, value)
	}
	if !integerSyntax().MatchString(value) {
		return false
	}
	have, _ := strconv.ParseInt(value, 10, 64) // Both have at most 15 digits.
	bound, _ := strconv.ParseInt(r.values[0], 10, 64)
	return r.operator == "<" && have < bound || r.operator == ">" && have > bound
}

// Selectors are selectors that must all match.
type Selectors []Selector

// ParseSelectors reads the values of a repeated flag or parameter. It returns the plain ones apart, by name, because
// nodes of every release can apply those.
func ParseSelectors(texts []string) (plain map[string]string, others Selectors, _ error) {
	plain = map[string]string{}
	for _, text := range texts {
		s, err := ParseSelector(text)
		if err != nil {
			return nil, nil, err
		}
		name, value, ok := s.plain()
		if _, taken := plain[name]; ok && !taken {
			plain[name] = value
		} else {
			others = append(others, s)
		}
	}
	return plain, others, nil
}

// Matches reports whether each selector matches.
func (all Selectors) Matches(labels map[string]string) bool {
	return !slices.ContainsFunc(all, func(s Selector) bool { return !s.Matches(labels) })
}
