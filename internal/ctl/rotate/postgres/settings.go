package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

var (
	// listSettings are the settings whose value is a list.
	// Each element needs its own literal, since one literal with commas would be one element.
	listSettings = []string{"search_path", "temp_tablespaces", "local_preload_libraries", "session_preload_libraries"}
	// listElement matches one element in the stored value of a list. The pattern is also sent to the server, in createUser.
	listElement = lazy.Regexp(`"((?:[^"]|"")*)"|([^", ]+)`)
	// reporting matches the settings that change only what the server logs.
	reporting = lazy.Regexp(`^(application_name$|log_|debug_|track_|auto_explain\.|pgaudit\.)`)
	// tuning matches the settings that change only how fast a query is.
	tuning = lazy.Regexp(`^(enable_|jit|effective_|plan_)|parallel|_(mem|cost|buffers|collapse_limit)$`)
)

// setting is the effect of an ALTER ROLE … SET. An empty role or database stands for all.
type setting struct{ role, database, name, value string }

type settings []setting

const listAllSettings = `SELECT r.rolname, d.datname, pg_catalog.unnest(s.setconfig) FROM pg_catalog.pg_db_role_setting s
LEFT JOIN pg_catalog.pg_roles r ON r.oid = s.setrole LEFT JOIN pg_catalog.pg_database d ON d.oid = s.setdatabase ORDER BY 1, 2, 3`

// effective returns the setting that a login gets, or nil for the server's default.
func (all settings) effective(role, database, name string) *setting {
	for _, scope := range [][2]string{{role, database}, {role, ""}, {"", database}, {"", ""}} {
		for i, s := range all {
			if s.role == scope[0] && s.database == scope[1] && strings.EqualFold(s.name, name) {
				return &all[i]
			}
		}
	}
	return nil
}

// checkSettings compares the settings of the next user with those of the user that programs have now.
// It reads the catalog, since a pooled connection keeps the settings with which it was opened.
func (t *Target) checkSettings(ctx context.Context, found *target.Findings, in target.Inspection, next, current *user) error {
	rows, err := query(ctx, next.conn, 3, listAllSettings)
	if hasCode(err, codeNoPrivilege) {
		found.Warn("the settings of the users are not compared: " + err.Error())
		return nil
	}
	var all settings
	for _, row := range rows {
		name, value, _ := strings.Cut(row[2], "=")
		all = append(all, setting{role: row[0], database: row[1], name: name, value: value})
	}
	other := t.Other(next.name)
	for i, s := range all {
		database := s.database
		if database == "" {
			database = next.database
		}
		if s.role == "" || all.effective(s.role, database, s.name) != &all[i] {
			continue
		}
		isHarmless := reporting().MatchString(s.name) || in.BothUsed && tuning().MatchString(s.name)
		matters := database == next.database && !isHarmless
		has := all.effective(next.name, database, s.name)
		want := all.effective(other, database, s.name)
		switch {
		case s.role == t.Role, s.role == in.OriginalUser && !slices.Contains(t.Pair, s.role):
			if s.name != "role" && !has.isRoleSpecific() && (in.First || !want.isRoleSpecific()) && !isSame(ctx, next, has, &s) {
				found.Add(matters && in.First, []string{s.setFor(next.name), s.setFor(other)}, "%s lacks the setting %q of %q", next.name, s.name, s.role)
			}
		case in.First, reporting().MatchString(s.name):
		case s.role == other && !isSame(ctx, next, has, want):
			if has.isRoleSpecific() && has.database != "" {
				s.database = has.database // That one would override a setting for all databases.
			}
			found.Add(matters, []string{s.setFor(next.name)}, "%s lacks the setting %q of %s", next.name, s.name, other)
		case s.role == next.name && s.name != "role" && !want.isRoleSpecific() && !isSame(ctx, current, want, has):
			found.Add(matters, all.reset(s), "%s has the setting %q, which %s lacks", next.name, s.name, other)
		}
	}
	return err
}

func (s *setting) isRoleSpecific() bool { return s != nil && s.role != "" }

// isSame reports whether two settings mean the same, as 5s and 5000 do.
// If the server cannot compare them, they count as different.
func isSame(ctx context.Context, u *user, has, want *setting) bool {
	if has != nil && has.literals() == want.literals() {
		return true
	}
	if u == nil {
		return false
	}
	shown := func(s *setting) string {
		return fmt.Sprintf("pg_catalog.set_config(%s, %s, true)", literal(s.name), literal(s.value))
	}
	own := fmt.Sprintf("(SELECT pg_catalog.current_setting(name) FROM pg_catalog.pg_settings WHERE name = %s "+
		"AND source NOT IN ('user', 'database user', 'client', 'session'))", literal(want.name))
	if has != nil {
		own = shown(has)
	}
	row, err := queryRow(ctx, u.conn, 1, "SELECT "+own+" = "+shown(want))
	return err == nil && row[0] == "t"
}

func (s setting) alter(role string) string {
	if s.database == "" {
		return "ALTER ROLE " + identifier(role)
	}
	return "ALTER ROLE " + identifier(role) + " IN DATABASE " + identifier(s.database)
}

// reset returns the statements that remove a setting, and the one for all databases that it overrides.
func (all settings) reset(of setting) (statements []string) {
	for _, s := range all {
		if s.role == of.role && s.name == of.name && (s.database == "" || s.database == of.database) {
			statements = append(statements, s.alter(s.role)+" RESET "+identifier(s.name)+";")
		}
	}
	return statements
}

// setFor returns the statement that gives a role this setting.
func (s setting) setFor(role string) string {
	return fmt.Sprintf("%s SET %s = %s;", s.alter(role), identifier(s.name), s.literals())
}

// literals returns the value as SET takes it.
func (s setting) literals() string {
	var values []string
	if slices.Contains(listSettings, s.name) {
		for _, element := range listElement().FindAllStringSubmatch(s.value, -1) {
			values = append(values, literal(strings.ReplaceAll(element[1], `""`, `"`)+strings.ToLower(element[2])))
		}
	}
	if values == nil {
		return literal(s.value)
	}
	return strings.Join(values, ", ")
}
