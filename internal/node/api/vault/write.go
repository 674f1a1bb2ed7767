package vault

import (
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
)

var (
	errCASMismatch = dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch,
		"check-and-set parameter did not match the current version")
	errCASRequired = dsv.E(dsv.KindPrecondition, dsv.CodeCASRequired,
		"check-and-set parameter required for this call")
	errContended = &dsv.Error{
		Kind:       dsv.KindTooMany,
		Code:       dsv.CodeTooMany,
		Detail:     "other writes kept changing the secret, so the patch was not applied: send it again",
		RetryAfter: time.Second,
	}
)

// writeKind returns the operation for a write of a value. As in Vault, a caller who may only create, or only update,
// can do that.
func writeKind(c *api.Call) dsv.OpKind {
	switch {
	case !c.Session.Can(gateway.OnSecret(auth.Create, c.Path)):
		return dsv.OpUpdate
	case !c.Session.Can(gateway.OnSecret(auth.Update, c.Path)):
		return dsv.OpCreate
	}
	return dsv.OpPut
}

// routeVerbs returns the verbs that the pipeline has authorized for a request.
func routeVerbs(c *api.Call) auth.Verb {
	if c.Route.VerbsFor != nil {
		return c.Route.VerbsFor(c)
	}
	return c.Route.Verbs
}

// write applies an operation to the request's secret.
func (c *call) write(op dsv.Op) (dsv.Written, error) {
	op.Key = c.Path.Key
	return c.guardDroppedMount(op, func(op dsv.Op) (dsv.Written, error) {
		return c.Gateway.Secrets.Write(c.Context(), c.Session, c.Path.NS, op, gateway.Meta{RequestID: c.ID})
	})
}

// readEntry reads the body of a write or a patch. cas is nil if it has none.
func (c *call) readEntry() (data jsonNode, cas *uint64, err error) {
	body, err := c.readParams(c.MaxValue() + maxParams)
	if err != nil {
		return jsonNode{}, nil, err
	}
	if !body.has("data") {
		return jsonNode{}, nil, invalid("no data provided")
	}
	options := &params{jsonNode: body.object("options")}
	if options.has("cas") {
		cas = new(uint64(options.integer("cas"))) // A negative number becomes one that no version has.
	}
	if options.err != nil {
		return jsonNode{}, nil, invalid("error parsing check-and-set parameter")
	}
	if names := body.unknown("data", "options", "version"); len(names) > 0 {
		c.warn("Endpoint ignored these unrecognized parameters: [" + strings.Join(names, " ") + "]")
	}
	data = body.object("data")
	return data, cas, body.err
}

// writeData is POST {mount}/data/*.
func (c *call) writeData() error {
	data, cas, err := c.readEntry()
	if err != nil {
		return err
	}
	return c.put(data, cas)
}

// put creates or updates the request's secret, as far as the caller may.
func (c *call) put(data jsonNode, cas *uint64) error {
	err := c.writeVersion(dsv.Op{Kind: writeKind(c.Call), IfLastVersion: cas}, data)
	if dsv.CodeOf(err) == dsv.CodeExists || isAbsent(err) {
		// The write needed the verb that the caller lacks.
		if denied := c.Session.Authorize(gateway.OnSecret(auth.Create|auth.Update, c.Path)); denied != nil {
			return denied
		}
	}
	return err
}

// writeVersion writes an entry as a new version, and answers with that version. A plain secret stays plain if it can.
func (c *call) writeVersion(op dsv.Op, entry jsonNode) error {
	op.JSON = true
	op.Force = true
	op.Value = dsv.SecretOf(entry.marshal())
	defer op.Value.Wipe()
	if op.Value.Len() > c.MaxValue() {
		return api.TooLarge("data", c.MaxValue(), "bytes")
	}
	plain, err := c.plainForm(entry)
	if err != nil {
		return err
	}
	defer plain.Value.Wipe()
	op.Key = c.Path.Key
	var wasPlain bool
	written, err := c.guardDroppedMount(op, func(op dsv.Op) (written dsv.Written, err error) {
		written, wasPlain, err = c.Gateway.Secrets.WriteEntry(c.Context(), c.Session, c.Path.NS, op, plain, gateway.Meta{RequestID: c.ID})
		return written, err
	})
	switch {
	case dsv.CodeOf(err) == dsv.CodeVersionMismatch:
		return errCASMismatch
	case dsv.CodeOf(err) == dsv.CodeCASRequired:
		return errCASRequired
	case err != nil:
		return err
	}
	if wasPlain && plain.Value.Reveal() == nil {
		c.warn("The secret was a plain value. Programs that read it through DSV's own API now get a JSON object. " +
			"To keep it plain, write only the field value.")
	}
	if written.Replaced.Moved {
		c.warn("The secret of this path had been moved, so this is a new secret. The moved one keeps its value.")
	}
	if written.Version == 1 {
		c.warnIfOutsideMounts()
	}
	c.warnOfDroppedDates(written)
	if c.Route.Pattern == kv1 {
		return c.replyEmpty()
	}
	return c.reply(versionInfo{
		versionState: versionState{Created: timestamp(written.ValidFrom), Deletion: timestamp(written.Expires)},
		Version:      written.Version,
		Custom:       customMetadata(written.Labels),
	})
}

// plainForm returns the plain value that can stand for an entry of the request's secret. The caller wipes it.
func (c *call) plainForm(entry jsonNode) (gateway.PlainForm, error) {
	mount, err := c.Gateway.Mounts.AppliedMount(c.Path.NS)
	if err != nil {
		return gateway.PlainForm{}, err
	}
	return gateway.PlainForm{Value: dsv.SecretOf(plainOf(entry)), IfNew: mount.StoresPlainValues() && entry.get("value").given()}, nil
}

// warnIfOutsideMounts warns if a new secret lies beside the recorded mounts. A mistyped mount leads there, because the
// client drops the mistyped part before it writes.
func (c *call) warnIfOutsideMounts() {
	other, _ := c.Gateway.Mounts.MountBeside(c.Context(), c.Session, c.Path.NS) // A write that has taken effect must not fail.
	if other != "" {
		c.warn("This has created " + c.Path.String() + ", which is not in any enabled mount. If you meant one like " + other +
			", check the spelling.")
	}
}

// warnOfDroppedDates warns if the previous version had an expiry or a due date, and the new one has none.
func (c *call) warnOfDroppedDates(written dsv.Written) {
	if old := written.Replaced.Expires; old.After(time.Now()) && written.Expires.IsZero() {
		c.warn("The previous version was to expire at " + timestamp(old) + ". This one does not expire.")
	}
	if old := written.Replaced.Due; !old.IsZero() && written.Due.IsZero() {
		c.warn("The previous version was due at " + timestamp(old) + ". This one has no due date.")
	}
}

// patchData is PATCH {mount}/data/*. No node holds a value, so a patch is a read and a conditional write. If another
// write comes between the two, the patch is retried.
func (c *call) patchData() error {
	const maxBackoff = 200 * time.Millisecond
	changes, cas, err := c.readEntry()
	if err != nil {
		return err
	}
	// No attempt starts in the last quarter of the time, so that contention does not end in an unknown outcome.
	deadline, _ := c.Context().Deadline()
	reserve := time.Until(deadline) / 4
	for backoff := 5 * time.Millisecond; time.Until(deadline) > reserve; backoff = min(2*backoff, maxBackoff) {
		conflicted, err := c.tryPatch(changes, cas)
		if !conflicted {
			return err
		}
		sleep.For(c.Context(), rand.N(backoff))
	}
	return errContended
}

func (c *call) tryPatch(changes jsonNode, cas *uint64) (conflicted bool, err error) {
	inherited, err := c.inheritedLimits()
	if err != nil {
		return false, err
	}
	e, err := c.entry(0)
	defer e.Value.Wipe()
	version := e.Version.Version
	switch {
	case isAbsent(err):
		return false, c.nothingToPatch()
	case err != nil:
		return false, err
	case cas == nil && (e.Limits.CASRequired || inherited.CASRequired):
		// The patch's own IfVersion below would otherwise satisfy the requirement in the client's place.
		return false, errCASRequired
	case cas != nil && *cas != version:
		return false, errCASMismatch
	case !e.Readable:
		return false, c.notFound(encode(infoOf(e)))
	}
	old, err := c.parse(e.Value.Reveal())
	if err != nil {
		return false, err
	}
	if replacement := plainOf(mergePatch(emptyObject, changes)); replacement != nil && !e.JSON {
		clear(replacement)
		old = emptyObject // value and value_base64 are one field, so each replaces the other.
	}
	patched := mergePatch(old, changes)
	update := dsv.Op{Kind: dsv.OpUpdate, IfVersion: &version, IfUnchangedSince: e.Position.String()}
	err = c.writeVersion(update, patched)
	return err == errCASMismatch || isAbsent(err), err
}

// nothingToPatch answers a patch of a secret that does not exist. Vault sends no body there.
func (c *call) nothingToPatch() error {
	c.SetCode(dsv.CodeNotFound)
	return send(c.Call, http.StatusNotFound, nil)
}
