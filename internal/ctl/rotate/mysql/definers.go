package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// listObjects are the queries for the views, triggers and routines that run with the rights of the current user.
var listObjects = []string{
	`SELECT 'VIEW', table_schema, table_name, '', view_definition FROM information_schema.views
	WHERE CAST(definer AS BINARY) = CAST(CURRENT_USER() AS BINARY) AND security_type = 'DEFINER'`,
	`SELECT 'TRIGGER', trigger_schema, trigger_name, event_object_table, action_statement FROM information_schema.triggers
	WHERE CAST(definer AS BINARY) = CAST(CURRENT_USER() AS BINARY)`,
	`SELECT routine_type, routine_schema, routine_name, '', routine_definition FROM information_schema.routines
	WHERE CAST(definer AS BINARY) = CAST(CURRENT_USER() AS BINARY) AND security_type = 'DEFINER'`,
}

const anyName = quotedName + `|[\pL\d_$]+`

// accessPattern matches where a body uses a table, a procedure or a trigger's row.
// It also matches comments and quoted text, in order to skip them.
var accessPattern = lazy.Regexp(`(?is)/\*.*?\*/|(?:-- |#)[^\n]*|'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|` + quotedName +
	`|\b(SET\s+NEW|NEW|OLD)\.|\b(INSERT|REPLACE|UPDATE|DELETE|FROM|JOIN|CALL)\b(?:\s+(?:LOW_PRIORITY|IGNORE|INTO|FROM)\b)*\s*` +
	`(?:(` + anyName + `)\.)?(` + anyName + `)`)

// object is a view, a trigger on a table, or a routine.
type object struct{ kind, database, name, table, body string }

// needs returns the rights that the definer certainly needs.
// It parses the body, because running it would have side effects.
func (o object) needs(tables map[[2]string]bool) (all rights) {
	switch o.kind {
	case "VIEW":
	case "TRIGGER":
		all = rights{{privilege: "TRIGGER", database: o.database, object: o.table}}
	default:
		all = rights{{privilege: "EXECUTE", kind: o.kind + " ", database: o.database, object: o.name}}
	}
	for _, match := range accessPattern().FindAllStringSubmatch(o.body, -1) {
		need := right{privilege: strings.ToUpper(match[2]), database: o.database, object: unquote(match[4])}
		if match[3] != "" {
			need.database = unquote(match[3])
		}
		switch need.privilege {
		case "FROM", "JOIN":
			need.privilege = "SELECT"
		case "REPLACE":
			need.privilege = "INSERT"
		case "CALL":
			need.privilege = "EXECUTE"
			need.kind = "PROCEDURE "
		}
		if row := strings.ToUpper(match[1]); row != "" {
			need.object = o.table
			need.privilege = "SELECT"
			if strings.HasPrefix(row, "SET") {
				need.privilege = "UPDATE"
			}
		}
		if need.kind != "" || tables[[2]string{need.database, need.object}] {
			all = append(all, need)
		}
	}
	return all
}

func (u *user) objects(ctx context.Context) (all []object, _ error) {
	for _, statement := range listObjects {
		rows, err := u.query(ctx, 5, statement)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			all = append(all, object{kind: row[0], database: row[1], name: row[2], table: row[3], body: row[4]})
		}
	}
	return all, nil
}

func (u *user) canRead(ctx context.Context, view object) bool {
	_, err := u.query(ctx, 1, "SELECT 1 FROM "+identifier(view.database)+"."+identifier(view.name)+" LIMIT 0")
	return err == nil
}

// checkDefiners checks the objects that the current user has defined.
// When another user calls one, MariaDB ignores the roles of the definer.
func (a *accounts) checkDefiners(ctx context.Context, found *target.Findings, next, current *user) error {
	objects, err := current.objects(ctx)
	if err != nil || len(objects) == 0 {
		return err
	}
	if !a.isMariaDB() {
		if o := objects[0]; o.kind == "VIEW" {
			found.Add(false, nil, "%s is the definer of views such as %q: a migration as %s must drop and create them, since ALTER VIEW is refused",
				current.name, o.database+"."+o.name, next.name)
		}
		return nil
	}
	rows, err := current.query(ctx, 2, "SELECT table_schema, table_name FROM information_schema.tables")
	if err != nil {
		return err
	}
	tables := map[[2]string]bool{}
	for _, row := range rows {
		tables[[2]string(row)] = true
	}
	direct := current.rights.where(func(r right) bool { return r.isDirect })
	for _, o := range objects {
		missing := o.needs(tables).where(func(need right) bool { return current.rights.allow(need) && !direct.allow(need) })
		breaks := true
		if o.kind == "VIEW" {
			if next.canRead(ctx, o) {
				continue
			}
			breaks = current.canRead(ctx, o) // A view that already fails must not block the rotation.
			missing = append(missing, right{database: o.database})
		}
		fix := current.rights.where(func(r right) bool { return !direct.allow(r) && slices.ContainsFunc(missing, r.covers) })
		if len(fix) > 0 {
			found.Add(breaks, fix.grantTo(current.account+", "+next.account), "the %s %q fails for %s, since its definer %s has rights only through a role",
				strings.ToLower(o.kind), o.database+"."+o.name, next.name, current.name)
		}
	}
	return nil
}
