package rotation

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/servers"
)

type scenarios map[string]func(*database)

// on runs the scenarios on one server of each kind. Each has its own secret, users and role.
func (all scenarios) on(t *testing.T, kinds ...string) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			server := servers.NewTarget(t, kind)
			for _, name := range slices.Sorted(maps.Keys(all)) {
				t.Run(name, func(t *testing.T) {
					s := newSite(t)
					all[name](&database{site: s, server: server, kind: kind, users: []string{s.ns + "_a", s.ns + "_b"}, role: s.ns})
				})
			}
		})
	}
}

// named fills in the users for {a} and {b}, and the role for {r}.
func (d *database) named(text string) string {
	return strings.NewReplacer("{a}", d.users[0], "{b}", d.users[1], "{r}", d.role).Replace(text)
}

func (d *database) admin(statements string) {
	d.t.Helper()
	d.must(d.server.ExecAsAdmin(d.ctx, d.named(statements)+"\n"))
}

// app runs statements as the published user.
func (d *database) app(statements ...string) {
	d.t.Helper()
	c := d.credential(0)
	for _, statement := range statements {
		d.must(login(d.ctx, d.kind, d.server.Config.Addresses[0], d.server.Config.CA, c, d.named(statement)))
	}
}

// start sets the secret up, and returns its file.
func (d *database) start(addresses ...string) string {
	d.t.Helper()
	file := d.file("rotate.yaml", addresses...)
	d.setUp(file)
	return file
}

// cure expects a pass to stop with some words, runs the statements of its message, and rotates.
func (d *database) cure(file, words string) {
	d.t.Helper()
	version := d.head().Version
	_, statements, _ := strings.Cut(d.rotate(6, d.named(words), file, "--now").said(), "administrator run: ")
	if d.head().Version != version {
		d.t.Fatal("a pass that has failed has published")
	}
	d.must(d.login(d.credential(0)))
	d.admin(statements)
	d.rotate(0, "rotated", file, "--now")
}

// editRecord writes a changed record.
func (d *database) editRecord(edit func(fields map[string]any)) {
	found, err := d.owner.Get(d.ctx, d.record, nil)
	d.must(err)
	var fields map[string]any
	d.must(json.Unmarshal(found.Value.Reveal(), &fields))
	edit(fields)
	text, err := json.Marshal(fields)
	d.must(err)
	d.put(d.record, string(text))
}

// makeLegacy leaves the record as release 0.4 writes it.
func (d *database) makeLegacy() { d.editRecord(func(r map[string]any) { delete(r, "strict") }) }

// begin leaves the record as a worker does that dies before its change, and returns the new password.
func (d *database) begin() string {
	version := d.head().Version
	password := fmt.Sprintf("Interrupted-%d", version)
	d.editRecord(func(r map[string]any) {
		idle := r["from"].(map[string]any)
		r["old"] = idle["password"]
		r["from"] = r["to"]
		r["to"] = map[string]any{"username": idle["username"], "password": password}
		r["base"] = version
		delete(r, "setup")
	})
	return password
}
