package transfer

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// RotationRecords finds the rotation records of secrets. A rotation record contains the passwords of its secret too.
type RotationRecords struct {
	Client *client.Client
	Note   output.NoteFunc
}

// describe returns a secret as a list would, or nil if it does not exist. One of the verbs list and history is enough.
func (r RotationRecords) describe(ctx context.Context, p dsv.Path) (*migrate.Listed, error) {
	names, err := r.Client.List(ctx, p.NS, &dsv.ListOptions{Prefix: p.Key.String(), Limit: 1, Deleted: true})
	if err == nil && len(names.Names) > 0 && names.Names[0].Key == p.Key.String() {
		name := names.Names[0]
		name.Namespace = p.NS.String()
		return &migrate.Listed{Name: name, Path: p, Position: names.Position}, nil
	}
	mayList := err == nil
	m, err := r.Client.Metadata(ctx, p, nil)
	switch kind := dsv.KindOf(err); {
	case err == nil:
		name := dsv.Name{Namespace: m.Namespace, Key: m.Key, Version: m.LastVersion, Labels: m.Labels}
		return &migrate.Listed{Name: name, Path: p, Position: m.Position}, nil
	case kind == dsv.KindNotFound, kind == dsv.KindDenied && mayList:
		return nil, nil
	}
	return nil, err
}

// find returns the rotation record of a secret that has the given labels, or nil.
// It returns a fault if the token cannot access that record.
func (r RotationRecords) find(ctx context.Context, secret dsv.Path, labels dsv.Labels) (*migrate.Listed, *dsv.Fault, error) {
	path, isRotated := attachment.RotationRecordOf(secret, labels)
	if !isRotated {
		return nil, nil, nil
	}
	record, err := r.describe(ctx, path)
	switch isDenied := dsv.KindOf(err) == dsv.KindDenied; {
	case isDenied && labels.Get(attachment.RotationRecordLabel) != "":
		return nil, faultOf(path, dsv.CodeDenied, "has the passwords of %s too, and needs a token with the same rights", secret), nil
	case isDenied:
		r.Note("note: if %s has a rotation record, such as %s, its passwords remain there. This token cannot check that", secret, path)
		return nil, nil, nil
	case record == nil:
		return nil, nil, err
	}
	// Anyone who can label a secret must not be able to make a command act on an unrelated secret.
	if owner, _ := attachment.SecretOf(path, record.Labels); owner != secret && attachment.RootOf(path, secret) != attachment.DefaultRoot {
		return nil, nil, nil
	}
	return record, nil, nil
}

// findByPath is like find, but first reads the secret's labels. If the token may not, that is left to the gateway.
func (r RotationRecords) findByPath(ctx context.Context, secret dsv.Path) (*migrate.Listed, *dsv.Fault, error) {
	own, err := r.describe(ctx, secret)
	switch isDenied := dsv.KindOf(err) == dsv.KindDenied; {
	case isDenied && r.Client.EndToEnd():
		return nil, nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, "a rotation record may have the passwords of "+secret.String()+
			" too: to look for it, an end-to-end token needs the list or the history right")
	case isDenied:
		return nil, nil, nil
	}
	if own == nil {
		return nil, nil, err
	}
	return r.find(ctx, secret, own.Labels)
}

// CheckDestroy fails if a secret has a rotation record, which would keep the passwords of the destroyed versions.
// The destroy itself is refused too, but only after the user has confirmed it.
func (r RotationRecords) CheckDestroy(ctx context.Context, secret dsv.Path) error {
	record, _, err := r.findByPath(ctx, secret)
	if record != nil {
		return request.RotationRecordWouldKeep(record.Path, secret)
	}
	return err
}

// ToPurge returns the rotation record that must be purged with a secret, or the zero Path.
// It fails if that record cannot be purged.
func (r RotationRecords) ToPurge(ctx context.Context, secret dsv.Path) (dsv.Path, error) {
	const outcome = "nothing was purged"
	record, fault, err := r.findByPath(ctx, secret)
	if fault != nil {
		return dsv.Path{}, refusal([]dsv.Fault{*fault}, outcome)
	}
	if record == nil {
		return dsv.Path{}, err
	}
	me, err := r.Client.WhoAmI(ctx)
	if err != nil {
		return dsv.Path{}, err
	}
	if fault := requireVerbs(auth.CallerWith(me.Rules), auth.Destroy, record.Path); fault != nil {
		return dsv.Path{}, refusal([]dsv.Fault{*fault}, outcome+", since its rotation record would stay")
	}
	if err := locksOf(r.Client).requireUnlocked(ctx, []dsv.Path{record.Path}, outcome); dsv.CodeOf(err) != dsv.CodeDenied {
		return record.Path, err
	}
	return record.Path, nil // This token may not query locks, which the holders enforce anyway.
}

// outside returns those rotation records of the secrets that lie outside tree.
func (r RotationRecords) outside(ctx context.Context, tree migrate.Cluster, secrets []migrate.Listed) (records []migrate.Listed, faults []dsv.Fault, _ error) {
	for _, s := range secrets {
		switch record, fault, err := r.find(ctx, s.Path, s.Labels); {
		case err != nil:
			return nil, nil, err
		case fault != nil:
			faults = append(faults, *fault)
		case record != nil && !tree.Covers(record.Path.NS):
			records = append(records, *record)
		}
	}
	return records, faults, nil
}

// Unprotected finds the rotation records of the secrets under prefix.
// It returns those that protected does not cover, and the prefixes that would cover them.
func (r RotationRecords) Unprotected(ctx context.Context, prefix string, protected dsv.Protected) (records []dsv.Path, missing dsv.Protected, _ error) {
	secrets, err := migrate.Cluster{Client: r.Client, Namespace: prefix, Below: true}.List(ctx, dsv.ListOptions{Deleted: true})
	if err != nil {
		return nil, nil, err
	}
	for _, s := range secrets {
		path, isRotated := attachment.RotationRecordOf(s.Path, s.Labels)
		if !isRotated || protected.Covers(path.NS.String()) {
			continue
		}
		record, fault, err := r.find(ctx, s.Path, s.Labels)
		if err != nil {
			return nil, nil, err
		}
		if record != nil || fault != nil {
			records = append(records, path)
			missing = missing.With(attachment.RootOf(path, s.Path) + "/" + prefix)
		}
	}
	return records, missing, nil
}

// findRotationRecords returns a move for the rotation record of each inspected secret that has one.
func (m *Move) findRotationRecords(ctx context.Context) (records []*MovedSecret, _ error) {
	var faults []dsv.Fault
	for _, s := range m.Secrets {
		record, fault, err := RotationRecords{m.Client, m.Note}.find(ctx, s.From, s.History.Labels)
		if err != nil {
			return nil, err
		}
		if fault != nil {
			faults = append(faults, *fault)
		}
		if record == nil {
			continue
		}
		from := record.Path
		to, err := attachment.RotationRecordUnder(attachment.RootOf(from, s.From), s.Path)
		switch {
		case err != nil:
			faults = append(faults, *faultOf(from, dsv.CodeInvalid, "is the rotation record of %s, and cannot move with it: its new %v", s.From, err))
		case slices.ContainsFunc(m.Secrets, func(other *MovedSecret) bool { return other.From == from }):
			faults = append(faults, *faultOf(from, dsv.CodeInvalid, "is the rotation record of %s, and is also inside the source: "+
				"first move that secret alone", s.From))
		default:
			source := migrate.Cluster{Client: m.Client, Namespace: from.NS.String()}
			records = append(records, &MovedSecret{From: from, Secret: migrate.Secret{Source: source, Name: from.Key.String(), Target: m.Client, Path: to}})
		}
	}
	if len(faults) > 0 {
		return nil, refusal(faults, "nothing was moved")
	}
	return records, nil
}
