package rotate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// recordFormat must be raised if a worker of an earlier release would misread a rotation record.
const recordFormat = 1

// rotationRecord is the value of a secret's rotation record. The rotation is finished once the secret has the password To.
type rotationRecord struct {
	Format int               `json:"format"`
	Base   uint64            `json:"base"`          // the version of the secret before the first one with To
	From   target.Credential `json:"from,omitzero"` // stays valid until the next rotation
	To     target.Credential `json:"to"`
	Old    string            `json:"old,omitempty"`   // the password that this rotation revokes
	Since  uint64            `json:"since,omitempty"` // the first version with From; 0 if none has it
	Setup  bool              `json:"setup,omitempty"` // Init wrote it, so version Base may have any value.
	Reset  bool              `json:"reset,omitempty"` // That setup must revoke all earlier passwords.

	// Strict is false if release 0.4 made the setup. Such a setup may still do what that release allowed.
	Strict bool `json:"strict,omitempty"`
}

// valid returns the credentials that work once the rotation is finished.
func (r rotationRecord) valid() []target.Credential {
	return slices.DeleteFunc([]target.Credential{r.To, r.From}, target.Credential.IsZero)
}

// revoked returns the credential that the rotation revokes.
func (r rotationRecord) revoked() target.Credential {
	return target.Credential{Username: r.To.Username, Password: r.Old}
}

// versionsToRevoke returns the versions whose password the rotation after r revokes.
func (r rotationRecord) versionsToRevoke() versionRange { return versionRange{r.Since, r.Base} }

// state is a secret and its rotation record, as one call of loadState has read them.
type state struct {
	record rotationRecord // zero if there is none that fits the file
	stored dsv.Found      // the rotation record's version, without its value

	secret    currentVersion
	published target.Credential
	fields    map[string]json.RawMessage // of the secret, which a rotation keeps
}

func (s *state) isFinished() bool { return !s.published.IsZero() && s.published == s.record.To }

func (s *state) isPending() bool {
	startsHere := s.record.Setup || s.secret.isLive && s.published == s.record.From
	return !s.record.To.IsZero() && !s.isFinished() && s.secret.Version == s.record.Base && startsHere
}

// sameAs reports whether neither the secret nor its rotation record has got a new version between two reads.
func (s *state) sameAs(other *state) bool {
	return s.stored.Version == other.stored.Version && s.secret.Version == other.secret.Version
}

// loadState reads the rotation record, and then the secret.
func (j *job) loadState(ctx context.Context) (s *state, err error) {
	s = &state{}
	if s.record, s.stored, err = j.readRecord(ctx); err != nil {
		return nil, err
	}
	found, err := j.client.Get(ctx, j.Secret, nil)
	defer found.Value.Wipe()
	if s.secret, err = j.currentOf(ctx, found, err); err != nil || !s.secret.isLive {
		return s, err
	}
	err = s.parse(found, len(j.Target.Users()) > 0)
	j.passwords = append(j.passwords, s.published.Password)
	return s, err
}

// readRecord reads the rotation record. It ignores one that names other users than the file does, so that whoever can
// write it cannot point a worker at those users.
func (j *job) readRecord(ctx context.Context) (r rotationRecord, found dsv.Found, err error) {
	found, err = j.client.Get(ctx, j.Record, nil)
	defer found.Value.Wipe()
	switch {
	case isAbsent(err):
		return rotationRecord{}, found, nil
	case err != nil:
		return rotationRecord{}, found, err
	case json.Unmarshal(found.Value.Reveal(), &r) != nil || r.Format < recordFormat:
		return rotationRecord{}, found, fmt.Errorf(`%s is not a rotation record: delete it, or set "records" to another namespace`, j.Record)
	case r.Format > recordFormat:
		return rotationRecord{}, found, fmt.Errorf("a later release has written the record %s: upgrade dsvctl", j.Record)
	}
	j.passwords = append(j.passwords, r.From.Password, r.To.Password, r.Old)
	if !j.isManaged(r.To) || !r.From.IsZero() && r.From.Username != j.userAfter(r.To.Username) {
		return rotationRecord{}, found, nil
	}
	return r, found, nil
}

func (j *job) isManaged(c target.Credential) bool {
	users := j.Target.Users()
	return !c.IsZero() && (slices.Contains(users, c.Username) || len(users) == 0 && c.Username == "")
}

// userAfter returns the user whose turn comes after user. For an unknown user it returns the first one.
func (j *job) userAfter(user string) string {
	users := j.Target.Users()
	if len(users) == 0 {
		return ""
	}
	return users[(slices.Index(users, user)+1)%len(users)]
}

// storeRecord writes the next rotation record, unless another worker has written one since s was read.
func (j *job) storeRecord(ctx context.Context, s *state, r rotationRecord) error {
	r.Format = recordFormat
	value := dsv.SecretOf(encode(r))
	defer value.Wipe()
	o := ifVersion(s.stored.Version)
	o.Force = true // The next version number shuts out the other workers.
	o.Metadata = attachment.Under(j.root())
	written, err := j.client.Put(ctx, j.Record, value, preflight.IfUnchanged(s.stored.Position, *o))
	if err != nil {
		return err
	}
	s.record = r
	s.stored = dsv.Found{Version: written.Version, ValidFrom: written.ValidFrom, Position: written.Position}
	return nil
}

// followEdits moves the base of an unfinished rotation past versions that have changed only other fields.
func (j *job) followEdits(ctx context.Context, s *state) error {
	r := s.record
	if r.To.IsZero() || s.isFinished() || !s.secret.isLive || s.secret.Version <= r.Base || !r.Setup && s.published != r.From {
		return nil
	}
	first := r.Base + 1
	if r.Setup { // The record of a setup does not say which password version Base has.
		first = r.Base
	}
	for version := first; version < s.secret.Version; version++ {
		// After a rollback, some version between has another password.
		if c, err := j.credentialOf(ctx, version); err != nil || c != s.published {
			return err
		}
	}
	r.Base = s.secret.Version
	if j.changesNothing() {
		s.record = r
		return nil
	}
	return j.storeRecord(ctx, s, r)
}

// credentialOf reads a version of the secret. The result is zero if that is gone, or is a value of another form.
func (j *job) credentialOf(ctx context.Context, version uint64) (target.Credential, error) {
	if version == 0 {
		return target.Credential{}, nil
	}
	found, err := j.client.Get(ctx, j.Secret, &dsv.ReadOptions{Version: version})
	defer found.Value.Wipe()
	if err != nil && !isAbsent(err) {
		return target.Credential{}, err
	}
	var s state
	_ = s.parse(found, len(j.Target.Users()) > 0)
	j.passwords = append(j.passwords, s.published.Password)
	return s.published, nil
}

// refuseCopies fails if another field has a password too, as a URL may. No rotation would change it there.
func (s *state) refuseCopies() error {
	for _, name := range slices.Sorted(maps.Keys(s.fields)) {
		var text string
		if name == "username" || name == "password" || json.Unmarshal(s.fields[name], &text) != nil {
			continue
		}
		if hasCopy(text, s.published.Password) || hasCopy(text, s.record.From.Password) {
			return fmt.Errorf("its field %q has a copy of the password, which would stop working: remove that field, "+
				"and build its value in a template from the fields username and password", name)
		}
	}
	return nil
}

// hasCopy reports whether text contains password.
// A short password counts only as part of a URL, since the text may contain it by chance.
func hasCopy(text, password string) bool {
	if len(password) < minLength {
		password = ":" + password + "@"
	}
	unescaped, _ := url.PathUnescape(text)
	return password != ":@" && (strings.Contains(text, password) || strings.Contains(unescaped, password))
}

// parse reads a value with the fields username and password, or a bare password.
func (s *state) parse(found dsv.Found, hasUsers bool) error {
	value := found.Value.Reveal()
	if !hasUsers {
		if found.JSON || dotenv.IsObject(found.Value) || !utf8.Valid(value) {
			return errors.New("it has fields or is not text, and a target without users would replace it with a bare password")
		}
		s.published.Password = string(value)
		return nil
	}
	if !utf8.Valid(value) || json.Unmarshal(value, &s.fields) != nil {
		return errors.New("it is not a JSON object, and the fields username and password would break its readers: rotate a new secret")
	}
	_ = json.Unmarshal(s.fields["username"], &s.published.Username) // A field that is missing stays empty.
	_ = json.Unmarshal(s.fields["password"], &s.published.Password)
	return nil
}

// next returns the value that finishes the rotation.
func (s *state) next() (value dsv.Secret, isJSON bool) {
	to := s.record.To
	if to.Username == "" {
		return dsv.SecretOf([]byte(to.Password)), false
	}
	fields := map[string]json.RawMessage{}
	maps.Copy(fields, s.fields)
	fields["username"] = encode(to.Username)
	fields["password"] = encode(to.Password)
	return dsv.SecretOf(encode(fields)), true
}

// encode is json.Marshal for values that cannot fail, without escapes for HTML.
func encode(v any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}
