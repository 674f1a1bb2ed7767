package cmdutil

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/run"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// Report prints err on standard error and returns its exit code. After Ctrl-C it prints the error only
// if a write may have taken effect.
func (a *App) Report(ctx context.Context, err error) int {
	a.meter.Clear()
	if err == nil {
		return exit.OK
	}
	if code, ok := errors.AsType[exit.Error](err); ok {
		return int(code)
	}
	if ended, ok := errors.AsType[run.Exit](err); ok {
		return ended.Code
	}
	if errors.Is(err, terminal.ErrInterrupted) {
		return exit.Interrupted
	}
	if failed, ok := errors.AsType[*run.StartError](err); ok {
		a.Note("dsvctl: %v", failed)
		if failed.Missing {
			return exit.NoSuchProgram
		}
		return exit.NotRun
	}
	e, ok := errors.AsType[*dsv.Error](err)
	if !ok {
		e = dsv.Invalid("", err.Error())
	}
	code := cmp.Or(exit.OfKind[e.Kind], exit.Server)
	switch {
	case ctx.Err() != nil && e.Kind != dsv.KindUnknownOutcome:
		return exit.Interrupted
	case ctx.Err() != nil:
		code = exit.Interrupted
	case e.Code == client.CodeUnreachable:
		code = exit.Server
	case e.Code == dsv.CodeLogClockAhead: // Scripts take a conflict to mean that the secret is there already.
		code = exit.Unavailable
	}
	if cmp.Or(a.Settings.Output, a.Flags.Output) == "json" {
		reportJSON(a, e, code)
		return code
	}
	if e.Code == dsv.CodeLoginRefused { // The error has the first reason, and --explain shows them all.
		e.Faults = nil
	}
	for _, f := range e.Faults {
		if f.Line > 0 {
			fmt.Fprintf(a.Stderr, "line %d: ", f.Line)
		}
		a.Note("%s", strings.TrimSpace(f.Name+" "+f.Detail))
	}
	if len(e.Faults) > 0 { // Some errors repeat their faults in their text, below its first line.
		e.Detail, _, _ = strings.Cut(e.Detail, ":\n")
	}
	a.Note("dsvctl: %v", e)
	if h := a.Settings.hintOfLayers(e); h != "" {
		a.Note("%s", h)
	}
	if h := cmp.Or(hintOfMode(a, e), a.Settings.hintOfTemplate(e), hint(e)); h != "" {
		a.Note("%s", h)
	}
	return code
}

// ShowError is like Report, for an error that does not end the command.
func (a *App) ShowError(ctx context.Context, err error) { a.Report(ctx, err) }

// hintOfMode returns the hint for an error whose usual hint would mislead under a protected prefix, or "".
func hintOfMode(a *App, e *dsv.Error) string {
	switch {
	case errors.Is(e, preflight.ErrNotSent):
		return "dsvctl context list shows the end-to-end contexts. If another cluster has this address now, delete " +
			contexts.For(a.Getenv).LearnedPath()
	case e.Code != dsv.CodeUnauthenticated || !a.Settings.HasToken():
		return ""
	case a.Settings.Fingerprint != "" && a.Settings.hasShortLivedToken():
		return "this is a login token or a child token: get a new one, or leave it out and run dsvctl login"
	case a.Settings.Fingerprint != "":
		return "an administrator makes a new one with dsvctl token create --end-to-end: name it with --token-file or DSV_TOKEN_FILE"
	case a.Settings.BeforeGateway != nil:
		return "this command uses the second token: name a valid one with DSV_GATEWAY_TOKEN_FILE, or dsvctl context add NAME --update --gateway-token-file"
	}
	return ""
}

// hint returns what to do about an error. Capitals in a command stand for what only the user knows.
func hint(e *dsv.Error) string {
	secret := "NS:KEY"
	if strings.Contains(e.Path, ":") {
		secret = e.Path
	}
	switch {
	case e.Operation != "" && e.Kind == dsv.KindUnknownOutcome:
		return "to see whether it took effect: dsvctl operation " + e.Operation
	case e.Kind == dsv.KindUnknownOutcome:
		return "the command may have taken effect: check before you run it again"
	case e.Code == client.CodeFingerprint:
		return "save the new one with dsvctl context add NAME --update --fingerprint, or set DSV_FINGERPRINT"
	case e.Code == dsv.CodeProtected && slices.Contains([]string{"create", "update", "put", "batch", "env"}, e.Op):
		return "if this command had a value to store, a node has seen it: use a different value"
	case e.Code == dsv.CodeExpired:
		return "to give it a new value: dsvctl secret put " + secret + "\nto use the old one longer: dsvctl secret undelete " + secret + " --expires 30d"
	case e.Code == dsv.CodeDeleted:
		return "to read it again: dsvctl secret undelete " + secret + " --versions N"
	case e.Code == dsv.CodeReadersLockedOut:
		return "first give them the read right on every layer: dsvctl access who NS: shows their rules"
	case e.Code == dsv.CodeCASRequired:
		return "give --if-version to dsvctl secret put, with the version that dsvctl secret list shows"
	case e.Code == dsv.CodeTooManyUndeletes:
		return "to restore a value, read it with dsvctl secret get " + secret +
			" --version N, and pass it to dsvctl secret create " + secret + " --exact"
	case e.Code == dsv.CodeExists && e.Op == "undelete":
		return "it is neither deleted nor expired; to change its expiry, give --expires and name its live version with --versions"
	case e.Code == dsv.CodeExists && len(e.Faults) == 0 && strings.Contains(e.Path, ":"):
		return "to change it: dsvctl secret update " + secret
	case e.Gone == dsv.GoneMoved: // The usual hints would lead to a second secret under the old name.
		return ""
	case e.Code == dsv.CodeNotFound && strings.Contains(e.Path, ":"):
		return hintOfMissing(e)
	case slices.ContainsFunc(e.Faults, func(f dsv.Fault) bool { return f.Code == dsv.CodeNotFound }):
		return "check the names, or store what is missing: dsvctl secret put NS:KEY\nif a secret was deleted: dsvctl secret undelete NS:KEY"
	case e.Field == "verbs" && len(e.Faults) > 0:
		return "--verb and rules also take the presets reader, writer and owner"
	case len(e.Silent) > 0 && e.Kind == dsv.KindUnavailable: // a full disk answers
		return fmt.Sprintf("%d of %d answered; silent: %s", e.Have, e.Need, strings.Join(e.Silent, ", "))
	case e.Code == dsv.CodeDenied && strings.HasPrefix(e.Op, "token "):
		return "an administrator can end anybody's child token: dsvctl access logout --accessor ACCESSOR"
	case e.Code == dsv.CodeDenied:
		return "dsvctl whoami shows your rights; an administrator can add to your roles, or create a token with the right that you need: dsvctl token create"
	case e.Code == dsv.CodeLoginRefused:
		return "to see the JWT's claims and why it was refused: dsvctl login --explain"
	case e.Code == client.CodeNoJWT:
		return ""
	case e.Kind == dsv.KindUnauthenticated:
		return "set DSV_TOKEN or DSV_TOKEN_FILE to a valid token, or give --token-file, or log in: see dsvctl login --help"
	}
	_, isUnknownCA := errors.AsType[x509.UnknownAuthorityError](e)
	invalid, ok := errors.AsType[x509.CertificateInvalidError](e)
	switch {
	case ok && invalid.Reason == x509.Expired:
		return "if this machine's clock is right, that certificate has expired: dsvctl certs renew --dir DIR --push replaces it"
	case isUnknownCA && e.Code == dsv.CodeLogUnavailable:
		return "an external Kafka cluster has its own CA: name its certificate in the topology, as log.kafka.ca"
	case isUnknownCA:
		return "set DSV_CA to the ca.crt of this cluster, or give --ca"
	}
	return ""
}

// hintOfMissing is the hint for a secret that is not found. A node does not tell a deleted one from one that never existed.
func hintOfMissing(e *dsv.Error) string {
	ns, key, _ := strings.Cut(e.Path, ":")
	next := "to see what exists: dsvctl secret list -n " + ns + " --deleted"
	if e.Op == "update" {
		next = "to create it: dsvctl secret create -n " + ns + " " + key
	}
	if e.Op == "get" && e.Gone == "" {
		next += "; its versions: dsvctl secret history " + e.Path
	}
	findsDeleted := slices.Contains([]string{"undelete", "history", "destroy", "purge"}, e.Op)
	if findsDeleted || e.Op == "delete" || e.Gone != "" {
		return next
	}
	return next + "\nif the secret was deleted: dsvctl secret undelete " + e.Path
}

func reportJSON(a *App, e *dsv.Error, code int) {
	out := struct {
		Error     string      `json:"error"`
		Code      dsv.Code    `json:"code"`
		Exit      int         `json:"exit"`
		Field     string      `json:"field,omitempty"`
		Phase     string      `json:"phase,omitempty"`
		RequestID string      `json:"request_id,omitempty"`
		Operation string      `json:"operation,omitempty"`
		Index     int         `json:"index,omitempty"`
		Silent    []string    `json:"silent,omitempty"`
		Faults    []dsv.Fault `json:"faults,omitempty"`
		Gone      dsv.Gone    `json:"gone,omitempty"`
		MovedTo   string      `json:"moved_to,omitempty"`
	}{Error: e.Error(), Code: e.Code, Exit: code, Field: e.Field, Phase: e.Phase, Operation: e.Operation, Index: e.Index, Silent: e.Silent, Faults: e.Faults,
		Gone: e.Gone, MovedTo: e.MovedTo}
	if at, ok := errors.AsType[*client.Answered](e.Err); ok {
		out.RequestID = at.RequestID
	}
	b, _ := json.Marshal(out) // strings and numbers only
	a.Note("%s", b)
}
