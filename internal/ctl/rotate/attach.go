package rotate

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

func (e *Entry) root() string { return attachment.RootOf(e.Record, e.Secret) }

// labels returns the labels of a rotated secret. The renewer label suppresses the alert until the due date has passed.
func (e *Entry) labels() dsv.Labels {
	all := map[string]string{dsv.RenewedByLabel: attachment.Renewer}
	if e.Target != nil {
		all[attachment.RotationRecordLabel] = e.root()
	}
	labels, _ := dsv.LabelsOf(all) // ReadFile has checked the root.
	return labels
}

// ensureAttached attaches a rotation record that an earlier release has written, whether or not the job succeeded.
// This creates no version, so it does not disturb a rotation that is under way.
func (j *job) ensureAttached(ctx context.Context) {
	if j.Target == nil || j.changesNothing() {
		return
	}
	err := j.attach(ctx)
	if err != nil && !isAbsent(err) {
		j.warn("its record %s may not be attached to it: %v", j.Record, err)
	}
}

func (j *job) attach(ctx context.Context) error {
	record, err := j.client.Metadata(ctx, j.Record, nil)
	if err != nil {
		return err
	}
	if change := attachment.Under(j.root()); !record.Labels.Match(change.Labels) {
		if _, _, err := j.readRecord(ctx); err != nil { // Attaching is permanent, so make sure that this is a rotation record.
			return err
		}
		change.IfExists = true
		if _, err := j.client.SetMetadata(ctx, j.Record, *change, nil); err != nil {
			return err
		}
	}
	secret, err := j.client.Metadata(ctx, j.Secret, nil)
	if err == nil && !secret.Labels.Match(j.labels()) {
		_, err = j.client.SetMetadata(ctx, j.Secret, dsv.MetadataChange{Labels: j.labels(), IfExists: true}, nil)
	}
	return err
}
