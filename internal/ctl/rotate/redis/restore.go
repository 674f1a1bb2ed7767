package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	client "github.com/gomodule/redigo/redis"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// reconcileTimeout bounds the steps that follow adding a password. A worker takes them even after its own deadline.
const reconcileTimeout = 30 * time.Second

// Restore implements target.Volatile. A server that fails stops no other.
func (t *Target) Restore(ctx context.Context, r target.Restoration) (warnings []string) {
	for _, address := range t.Addresses {
		server := restorer{target: t, Restoration: r, address: address}
		err := t.asAdmin(ctx, address, func(conn client.Conn) error { return server.run(ctx, conn) })
		warnings = append(warnings, server.warnings...)
		if err != nil {
			warnings = append(warnings, target.WrapAddress(address, err).Error())
		}
	}
	return warnings
}

// restorer is the work of Restore on one server.
type restorer struct {
	target.Restoration
	target   *Target
	address  string
	warnings []string
}

func (r *restorer) run(ctx context.Context, conn client.Conn) error {
	// Always save, since the server does not show whether its working passwords are saved. In a legacy setup, a CONFIG
	// REWRITE that the rotation file does not allow explicitly is put off until a password changes.
	_, saveErr := r.target.save(ctx, r.address, conn, false)
	if errors.Is(saveErr, errNoACLFile) {
		if !r.Legacy || r.target.ConfigRewrite != nil {
			return saveErr
		}
		r.warnings = append(r.warnings, legacyWarning(r.address))
		saveErr = nil
	}
	user, err := client.Values(client.DoContext(conn, ctx, "ACL", "GETUSER", r.target.User))
	isMissing := errors.Is(err, client.ErrNil) // If the admin may not run GETUSER, assume that the user exists.
	if isMissing || hasNoCommands(user) {
		r.warnings = append(r.warnings, fmt.Sprintf("%s: the user %q may run no command: give it rights with ACL SETUSER", r.address, r.target.User))
	}
	if err := r.target.login(ctx, r.address, r.Published); !errors.Is(err, target.ErrRefused) {
		return errors.Join(saveErr, err)
	}
	return r.add(ctx, conn, isMissing)
}

// userFields returns the fields in an answer of ACL GETUSER.
func userFields(user []any) map[string]any {
	fields := map[string]any{}
	for i := 1; i < len(user); i += 2 {
		name, _ := client.String(user[i-1], nil)
		fields[name] = user[i]
	}
	return fields
}

// hasNoCommands reads an answer of ACL GETUSER.
func hasNoCommands(user []any) bool {
	fields := userFields(user)
	commands, _ := client.String(fields["commands"], nil)
	selectors, _ := fields["selectors"].([]any)
	return commands == "-@all" && len(selectors) == 0
}

// add gives the user the hashes of the valid passwords, and changes nothing else.
// It enables the user only if it creates it.
func (r *restorer) add(ctx context.Context, conn client.Conn, isMissing bool) error {
	valid, err := r.Valid(ctx)
	if err != nil || !slices.Contains(valid, r.Published) {
		return err
	}
	added := slices.DeleteFunc(valid, func(c target.Credential) bool { return c != r.Published && c != r.Previous })
	var rules []any
	for _, c := range added {
		rules = append(rules, "#"+hash(c))
	}
	if isMissing {
		rules = append(rules, "on")
	}
	err = r.target.setUser(ctx, conn, rules...)
	// The rules may have taken effect though the answer is lost, so the rest has a connection and a deadline of its own.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reconcileTimeout)
	defer cancel()
	reconcileErr := r.target.asAdmin(ctx, r.address, func(conn client.Conn) error { return r.reconcile(ctx, conn, added) })
	if r.target.login(ctx, r.address, r.Published) == nil {
		r.warnings = append(r.warnings, r.address+" lacked the published password, which is restored. "+
			"If each start replaces its users, logins fail there until dsvctl rotate runs again")
	}
	return errors.Join(err, reconcileErr)
}

// reconcile removes the added passwords that other workers have revoked meanwhile, and saves the rest.
func (r *restorer) reconcile(ctx context.Context, conn client.Conn, added []target.Credential) error {
	valid, err := r.Valid(ctx)
	if err != nil {
		return fmt.Errorf("a restored password may have been retired meanwhile, in which case it works until the next rotation: %w", err)
	}
	for _, c := range added {
		if slices.Contains(valid, c) {
			continue
		}
		if err := r.target.setUser(ctx, conn, "!"+hash(c)); err != nil && !hasErrorText(err, noSuchPassword) {
			return err
		}
	}
	_, err = r.target.save(ctx, r.address, conn, r.Legacy)
	return err
}
