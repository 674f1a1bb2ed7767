package rotate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/rotate/command"
	"github.com/dsvault/dsv/internal/ctl/rotate/mysql"
	"github.com/dsvault/dsv/internal/ctl/rotate/postgres"
	"github.com/dsvault/dsv/internal/ctl/rotate/redis"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// These are the defaults and limits of a rotation file.
const (
	defaultRecordsRoot = attachment.DefaultRoot
	defaultWait        = 24 * time.Hour
	defaultGrace       = time.Hour
	defaultTimeout     = 30 * time.Second
	maxDuration        = 10 * 365 * 24 * time.Hour
)

// Entry is one secret of a rotation file.
type Entry struct {
	Secret         dsv.Path
	Record         dsv.Path
	Target         target.Target        // nil for a random value, which needs no rotation record either
	Every          time.Duration        // from one publication to the next rotation
	Wait           time.Duration        // how long callers that use the password which a rotation revokes are no failure
	Except         lookup.ExceptReaders // callers that hold no rotation back
	Grace          time.Duration        // after that, until the secret is overdue
	Timeout        time.Duration        // of each step at the target
	PasswordFormat PasswordFormat
}

// dueDate returns the time by which a running worker will have replaced a password that was published at the given time.
func (e *Entry) dueDate(published time.Time) time.Time {
	return published.Add(e.Every + e.Wait + e.Grace)
}

type document struct {
	Records string               `yaml:"records"`
	Secrets map[secretName]*spec `yaml:"secrets"`
}

type secretName struct{ dsv.Path }

// UnmarshalText takes no default namespace, so that a file means the same for every worker.
func (n *secretName) UnmarshalText(text []byte) (err error) {
	ns, key, found := strings.Cut(string(text), ":")
	if !found {
		return errors.New("must be NAMESPACE:KEY")
	}
	n.Path, err = dsv.ParsePath(ns, key)
	return err
}

type spec struct {
	Every   time.Duration  `yaml:"every"`
	Wait    *time.Duration `yaml:"wait"`
	Grace   *time.Duration `yaml:"grace"`
	Timeout *time.Duration `yaml:"timeout"`
	Length  *int           `yaml:"length"`
	Symbols string         `yaml:"symbols"`
	Except  []string       `yaml:"except"`

	Postgres *postgres.Target `yaml:"postgres"`
	MySQL    *mysql.MySQL     `yaml:"mysql"`
	MariaDB  *mysql.MariaDB   `yaml:"mariadb"`
	Redis    *redis.Target    `yaml:"redis"`
	Valkey   *redis.Target    `yaml:"valkey"`
	Command  *command.Target  `yaml:"command"`
	Random   *struct{}        `yaml:"random"`
}

// targetConfig is the block of a rotation file that configures a target.
type targetConfig interface {
	target.Target
	Complete(dir string) error
}

// targets returns the target blocks that are set in s, by their YAML keys. The block of a random value is nil.
func (s *spec) targets() map[string]targetConfig {
	given := map[string]targetConfig{}
	add := func(key string, isGiven bool, b targetConfig) {
		if isGiven {
			given[key] = b
		}
	}
	add("postgres", s.Postgres != nil, s.Postgres)
	add("mysql", s.MySQL != nil, s.MySQL)
	add("mariadb", s.MariaDB != nil, s.MariaDB)
	add("redis", s.Redis != nil, s.Redis)
	add("valkey", s.Valkey != nil, s.Valkey)
	add("command", s.Command != nil, s.Command)
	add("random", s.Random != nil, nil)
	return given
}

// ReadFile returns the entries of a rotation file, sorted by name. The error has a line for each invalid entry.
// Other files that it refers to are read only when needed, so a monitor can run without them.
func ReadFile(name string) ([]Entry, error) {
	doc := document{Records: defaultRecordsRoot}
	var decoder yamlfile.Decoder
	if err := decoder.Read(name, &doc); err != nil {
		return nil, err
	}
	var faults yamlfile.Errors
	fail := func(path string, err error) {
		e := dsv.AsError(err)
		path = strings.Trim(path+"."+e.Field, ".")
		faults = append(faults, &yamlfile.Error{Line: lineOf(decoder.Lines, path), Path: path, Cause: e.Detail})
	}
	records, err := dsv.ParseNamespace(doc.Records)
	if len(doc.Records) > dsv.MaxLabelValue {
		err = dsv.Invalid("", fmt.Sprintf("must have at most %d bytes", dsv.MaxLabelValue))
	}
	if err != nil {
		fail("", dsv.Invalid("records", dsv.AsError(err).Detail))
		clear(doc.Secrets)
	} else if len(doc.Secrets) == 0 {
		fail("", dsv.Invalid("secrets", "must name at least one secret"))
	}
	var entries []Entry
	accounts := map[string]dsv.Path{}
	byName := func(a, b secretName) int { return cmp.Compare(a.String(), b.String()) }
	for _, secret := range slices.SortedFunc(maps.Keys(doc.Secrets), byName) {
		e, err := doc.Secrets[secret].entry(secret.Path, records, filepath.Dir(name))
		if err == nil {
			err = claimAccounts(accounts, e)
		}
		if err != nil {
			fail(fmt.Sprintf("secrets.%.200s", secret), err)
		}
		entries = append(entries, e)
	}
	if faults != nil {
		slices.SortStableFunc(faults, func(a, b *yamlfile.Error) int { return a.Line - b.Line })
		return nil, fmt.Errorf("%s: %w", name, faults)
	}
	return entries, nil
}

// lineOf returns the line of a key, or that of the block which lacks it.
func lineOf(lines map[string]int, path string) int {
	for lines[path] == 0 && strings.Contains(path, ".") {
		path = path[:strings.LastIndexByte(path, '.')]
	}
	return max(lines[path], 1)
}

func valueOr[T any](given *T, otherwise T) T { return *cmp.Or(given, &otherwise) }

// entry validates s and converts it. An error is a *dsv.Error whose Field is the invalid key.
func (s *spec) entry(secret dsv.Path, records dsv.Namespace, dir string) (Entry, error) {
	e := Entry{
		Secret:         secret,
		Every:          s.Every,
		Wait:           valueOr(s.Wait, min(defaultWait, s.Every)),
		Except:         s.Except,
		Grace:          valueOr(s.Grace, defaultGrace),
		Timeout:        valueOr(s.Timeout, defaultTimeout),
		PasswordFormat: PasswordFormat{Length: valueOr(s.Length, defaultLength), Symbols: s.Symbols},
	}
	err := cmp.Or(
		checkDuration("every", e.Every, time.Second),
		checkDuration("wait", e.Wait, 0),
		checkDuration("grace", e.Grace, time.Second),
		checkDuration("timeout", e.Timeout, time.Second),
		e.PasswordFormat.check(),
	)
	if err != nil {
		return e, err
	}
	if !e.Except.IsValid() {
		return e, dsv.Invalid("except", "has an empty or malformed pattern")
	}
	if auth.PrefixOf(records).Covers(secret.NS) {
		return e, dsv.Invalid("", "is in "+records.String()+`, which holds the rotation records: set "records" to another namespace`)
	}
	targets := s.targets()
	if len(targets) != 1 {
		return e, dsv.Invalid("", "needs exactly one of the keys postgres, mysql, mariadb, redis, valkey, command and random")
	}
	key := slices.Collect(maps.Keys(targets))[0]
	if targets[key] == nil {
		return e, nil
	}
	if err := dsv.AsError(targets[key].Complete(dir)); err != nil {
		return e, dsv.Invalid(key+"."+err.Field, err.Detail)
	}
	e.Target = targets[key]
	if auth.PrefixOf(secret.NS).Covers(records) {
		return e, dsv.Invalid("", "would have its rotation record in "+records.String()+
			`, where the secret's readers could read it: set "records" to another namespace`)
	}
	if e.Record, err = attachment.RotationRecordUnder(records.String(), secret); err != nil {
		return e, dsv.Invalid("", "cannot have a rotation record in "+records.String()+": its "+err.Error())
	}
	return e, nil
}

func checkDuration(key string, d, shortest time.Duration) error {
	if d < shortest || d > maxDuration {
		return dsv.Invalid(key, fmt.Sprintf("must be a time from %v to 10 years, like 30d", shortest))
	}
	return nil
}

// claimAccounts refuses a user that an earlier entry has too. Each entry would revoke the passwords of the other.
func claimAccounts(taken map[string]dsv.Path, e Entry) error {
	db, ok := e.Target.(target.Database)
	if !ok {
		return nil
	}
	for _, address := range db.Endpoints() {
		for _, user := range db.Users() {
			account := user + " at " + strings.ToLower(address)
			if other, isTaken := taken[account]; isTaken && other != e.Secret {
				return dsv.Invalid("", fmt.Sprintf("has the user %s, as %s does: give each secret its own users", account, other))
			}
			taken[account] = e.Secret
		}
	}
	return nil
}

// Select returns the entries of some secrets, or all if none is named.
func Select(entries []Entry, secrets []dsv.Path) ([]Entry, error) {
	for _, secret := range secrets {
		if !slices.ContainsFunc(entries, func(e Entry) bool { return e.Secret == secret }) {
			return nil, dsv.Invalid("", "the file has no secret "+secret.String())
		}
	}
	isLeftOut := func(e Entry) bool { return len(secrets) > 0 && !slices.Contains(secrets, e.Secret) }
	return slices.DeleteFunc(slices.Clone(entries), isLeftOut), nil
}
