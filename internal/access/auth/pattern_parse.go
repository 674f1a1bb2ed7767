package auth

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// Limits of a pattern.
const (
	MaxPattern    = 4096 // bytes
	MaxExceptions = 32
)

var variableName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,31}$`)

// IsVariableName reports whether a variable can have this name: a letter, then up to 31 of [A-Za-z0-9_-].
func IsVariableName(name string) bool { return variableName.MatchString(name) }

// ParsePattern reads a pattern, in which "" and "/" stand for all namespaces. The error says where the fault is and
// what it is, in words that can follow "rule 2: ".
func ParsePattern(text string) (Pattern, error) {
	if prefix, err := ParsePrefix(text); err == nil {
		return prefix.Pattern(), nil
	}
	if len(text) > MaxPattern {
		return Pattern{}, fmt.Errorf("it has %d characters, and may have %d", len(text), MaxPattern)
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' })
	if err := checkWords(words); err != nil {
		return Pattern{}, err
	}
	p := Pattern{parsed: true}
	var err error
	if p.base, err = parseGlob(words[0]); err != nil {
		return Pattern{}, err
	}
	for i := 2; i < len(words); i += 2 {
		e, err := parseGlob(words[i])
		if err != nil {
			return Pattern{}, fmt.Errorf("in exception %d, %w", i/2, err)
		}
		// Whoever writes "shop except prod" means shop/prod, and would grant it.
		if _, some := p.base.widest().intersect(e.widest()); !some {
			return Pattern{}, fmt.Errorf("exception %d lies outside %v: give its whole name, as in shop except shop/prod", i/2, p.base)
		}
		p.except = append(p.except, e)
	}
	for _, g := range append([]glob{p.base}, p.except...) {
		for _, part := range append(strings.Split(g.ns, "/"), g.key) {
			if name := variableOf(part); name != "" {
				p.variables = append(p.variables, name)
			}
		}
	}
	slices.Sort(p.variables)
	p.variables = slices.Compact(p.variables)
	return p, nil
}

// checkWords refuses words unless every second one is "except", and a name follows each.
func checkWords(words []string) error {
	if len(words) == 0 {
		return errors.New("it has only spaces: name a namespace, or / for all of them")
	}
	for i := 1; i < len(words); i += 2 {
		if words[i] != "except" {
			return fmt.Errorf(`word %d is not "except": write A except B except C, and %%20 for a space in a name`, i+1)
		}
	}
	switch {
	case len(words)%2 == 0:
		return errors.New(`nothing follows the last "except": name what to leave out`)
	case len(words)/2 > MaxExceptions:
		return fmt.Errorf("it has %d exceptions, and may have %d", len(words)/2, MaxExceptions)
	}
	return nil
}

func parseGlob(word string) (glob, error) {
	if word == "/" {
		return glob{}, nil
	}
	ns, key, hasKey := strings.Cut(word, ":")
	switch {
	case strings.Contains(word, ","):
		return glob{}, errors.New(`a name has a comma: give one rule for each name, and one "except" for each exception`)
	case ns == "" || ns == "/":
		return glob{}, errors.New("the key has no namespace: write NAMESPACE:KEY")
	}
	segments := strings.Split(ns, "/")
	for i, segment := range segments {
		var err error
		if segments[i], err = checkPart(segment, dsv.ParseNamespace); err != nil {
			return glob{}, fmt.Errorf("segment %d %w", i+1, err)
		}
	}
	if _, err := dsv.ParseNamespace(strings.Join(segments, "/")); err != nil {
		return glob{}, errors.New("the namespace " + dsv.AsError(err).Detail)
	}
	if hasKey {
		if _, err := checkPart(key, dsv.ParseKey); err != nil {
			return glob{}, fmt.Errorf("the key %w", err)
		}
	}
	return glob{ns, key}, nil
}

// checkPart returns a name that a segment or a key matches, or an error that can follow "the key ".
func checkPart[T any](part string, parse func(string) (T, error)) (string, error) {
	stem, wild := strings.CutSuffix(part, "*")
	switch {
	case part == "":
		return "", errors.New("is empty")
	case IsVariableName(variableOf(part)):
		return "x", nil
	case strings.ContainsAny(part, "{}"):
		return "", errors.New("is not a variable: write {NAME} alone, with a letter and then up to 31 of [A-Za-z0-9_-]")
	case strings.Contains(stem, "*"):
		return "", errors.New("has a * before its end: a single * is allowed, at the end, as in db-*")
	case wild:
		stem += "x"
	}
	if _, err := parse(stem); err != nil {
		return "", errors.New(dsv.AsError(err).Detail)
	}
	return stem, nil
}
