package mysql

import (
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
)

const (
	quotedName    = "`(?:[^`]|``)+`"
	privilege     = `([A-Z][A-Z_0-9 ]*[A-Z])(?: (\((?:` + quotedName + `|[\w, ])+\)))?`
	allPrivileges = "ALL PRIVILEGES"
)

var (
	privilegePattern = lazy.Regexp(privilege)
	grantPattern     = lazy.Regexp(`^GRANT (?P<privileges>(?:` + privilege + `,? ?)+?) ON (?P<kind>[A-Z ]*)(?P<database>\*|` + quotedName +
		`)\.(?P<object>\*|` + quotedName + `) TO (?P<direct>PUBLIC|` + quotedName + `@)?`)
	wildcard = lazy.Regexp(`(?s)\\?.`)
)

// right is one privilege on one thing. An empty database or object stands for all.
type right struct {
	privilege, columns     string
	kind, database, object string // The kind is empty for a table, and like "PROCEDURE " otherwise.
	isDirect               bool   // The user needs no role for it. Only MariaDB reports that.
}

type rights []right

func unquote(name string) string {
	if !strings.HasPrefix(name, "`") {
		return strings.TrimPrefix(name, "*")
	}
	return strings.ReplaceAll(name[1:len(name)-1], "``", "`")
}

// parseGrant parses a line of SHOW GRANTS, the only statement that shows a user the rights of its roles.
func parseGrant(line string) (all rights) {
	match := grantPattern().FindStringSubmatch(line)
	if match == nil {
		return nil
	}
	part := func(name string) string { return match[grantPattern().SubexpIndex(name)] }
	for _, p := range privilegePattern().FindAllStringSubmatch(part("privileges"), -1) {
		if p[1] != "USAGE" {
			all = append(all, right{
				privilege: p[1], columns: p[2], isDirect: part("direct") != "",
				kind: part("kind"), database: unquote(part("database")), object: unquote(part("object")),
			})
		}
	}
	return all
}

// covers reports whether the scope of r includes the scope of other.
func (r right) covers(other right) bool {
	if r.object != "" {
		return r.kind == other.kind && r.database == other.database && strings.EqualFold(r.object, other.object)
	}
	if r.database == "" || r.database == other.database {
		return true
	}
	pattern := wildcard().ReplaceAllStringFunc(r.database, func(part string) string {
		switch part {
		case "%":
			return ".*"
		case "_":
			return "."
		}
		return regexp.QuoteMeta(strings.TrimPrefix(part, `\`))
	})
	matches, _ := regexp.MatchString("^"+pattern+"$", other.database)
	return matches
}

// allow reports whether the rights include need.
// A right on some columns counts as one on the whole table, to avoid false alarms.
func (all rights) allow(need right) bool {
	return slices.ContainsFunc(all, func(r right) bool {
		return (r.privilege == need.privilege || r.privilege == allPrivileges) && r.covers(need)
	})
}

func (all rights) where(keep func(right) bool) rights {
	return slices.DeleteFunc(slices.Clone(all), func(r right) bool { return !keep(r) })
}

func (r right) scope() string {
	names := []string{"*", "*"}
	for i, name := range []string{r.database, r.object} {
		if name != "" {
			names[i] = identifier(name)
		}
	}
	return r.kind + strings.Join(names, ".")
}

// grantTo returns a statement for each run of rights on the same thing.
func (all rights) grantTo(accounts string) (statements []string) {
	var privileges []string
	for i, r := range all {
		privileges = append(privileges, r.privilege+r.columns)
		if i+1 == len(all) || all[i+1].scope() != r.scope() || r.privilege == allPrivileges || all[i+1].privilege == allPrivileges {
			statements = append(statements, "GRANT "+strings.Join(privileges, ", ")+" ON "+r.scope()+" TO "+accounts+";")
			privileges = nil
		}
	}
	return statements
}
