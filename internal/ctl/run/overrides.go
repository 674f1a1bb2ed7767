package run

import (
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// maxRounds bounds how often a value may pass between a file and those that override it.
const maxRounds = 16

// valueFunc returns the value of a reference. If override is not nil, it takes the place of the secret.
type valueFunc func(r dotenv.Ref, override *string) (dsv.Secret, bool)

// fillParts returns each part with its values. A later part may use the variables of an earlier one, and its own
// variables reach the values that an earlier one builds from them. So the parts are filled until nothing changes.
// The files are those of the last round even after an error.
func fillParts(parts []resolve.Part, value valueFunc) ([]*dotenv.File, error) {
	filled := make([]*dotenv.File, len(parts))
	variables := make([]map[string]string, len(parts))
	var changing []string
	for range maxRounds {
		changing = nil
		for i, part := range parts {
			filled[i] = fillPart(part.Parsed, value, variables[:i], parts[i+1:], variables[i+1:])
			all, _ := filled[i].Variables() // The caller reports the faults of the last round.
			own := map[string]string{}
			for _, v := range all {
				own[v.Name] = string(v.Value.Reveal())
				if was, found := variables[i][v.Name]; i > 0 && (!found || was != own[v.Name]) {
					changing = append(changing, v.Name)
				}
			}
			variables[i] = own
		}
		if len(changing) == 0 {
			return filled, nil
		}
	}
	return filled, dsv.Invalid("", "the .env files build "+strings.Join(changing, ", ")+" from each other in a circle: give one a plain value")
}

// fillPart fills one file, given the variables of the parts before and after it.
func fillPart(f *dotenv.File, value valueFunc, before []map[string]string, later []resolve.Part, after []map[string]string) *dotenv.File {
	earlier := merged(before)
	overrides := merged(after)
	lookup := func(r dotenv.Ref) (dsv.Secret, bool) {
		name := r.Key.String()
		override, isOverridden := overrides[name]
		derives := func(p resolve.Part) bool { return derivesFromSecret(p.Parsed, name) }
		if isOverridden && resolve.FollowsVariable(f, r) && !slices.ContainsFunc(later, derives) {
			return value(r, &override)
		}
		return value(r, nil)
	}
	getenv := func(name string) (string, bool) {
		if value, found := earlier[name]; found {
			return value, true
		}
		return inherited(name)
	}
	return f.WithOverrides(lookup, getenv, overrides)
}

// derivesFromSecret reports whether a file makes a variable of its own earlier value, or makes it the path of a file.
// The result then cannot stand for the secret of that name.
func derivesFromSecret(f *dotenv.File, name string) bool {
	isFile := func(r dotenv.Ref) bool { return r.AsFile }
	return slices.Contains(f.Uses(name), name) || slices.ContainsFunc(f.ReferencesOf(name), isFile)
}

func merged(all []map[string]string) map[string]string {
	out := map[string]string{}
	for _, m := range all {
		maps.Copy(out, m)
	}
	return out
}
