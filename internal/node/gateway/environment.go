package gateway

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Environment is all live secrets of a namespace and of its layers, from one snapshot.
type Environment struct {
	Secrets []ReadResult // by key, with their labels; none has an error
	Changed dsv.Time     // when a secret last came, changed or went

	// Objections say why a program must not get these secrets. There are none if [Secrets.RefusesUnsafeReads].
	Objections []string

	// Version is a hash of which versions the secrets have, and of no value. So it is the same on every node, and has
	// no order. It is positive, and fits a signed integer of 32 bits.
	Version uint64
}

// OnEnvironment describes the read of one layer of an [Environment]. Rights on only some keys are not enough, because the result
// would lack the others. The decision does not depend on which secrets exist, so a denial reveals none.
func OnEnvironment(ns dsv.Namespace) Access { return OnNamespace(auth.Read|auth.List, ns) }

// RefusesUnsafeReads reports whether a namespace has reached the level from which nodes refuse to give a program an
// incomplete environment, a loader variable or a wrapped value.
func (sec *Secrets) RefusesUnsafeReads(ns dsv.Namespace) bool {
	return sec.partitions.ConfigOf(sec.partitions.PartitionOf(ns)).Level.Has(format.SafeReads)
}

// Environment is [Secrets.ReadLayers] for a program that takes all secrets as they come, and reads no warning. The caller
// wipes the values, if it has asked for them.
func (sec *Secrets) Environment(ctx context.Context, s *Session, ns dsv.Namespace, withValues bool) (env Environment, err error) {
	defer func() { err = request.WithOp(err, "environment", ns.String()) }()
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	r := sec.newLayeredRead(s, dsv.EnvironmentOptions{}, true)
	resolved, err := r.resolve(ctx, ns, withValues)
	if err != nil {
		return Environment{}, err
	}
	env = Environment{Changed: dsv.TimeOf(r.changed), Version: environmentVersion(r.versions())}
	for _, fault := range resolved.Faults {
		if fault.Code != dsv.CodeExpired {
			return Environment{}, layers.Refusal(resolved)
		}
		env.object(fault.Name + " " + fault.Detail)
	}
	for _, secret := range resolved.Secrets {
		if dotenv.MayBecomeLoader(secret.Key) && !dotenv.AllowsLoader(secret.Labels) {
			env.object(fmt.Sprintf("%s:%s can make programs run other code, or leak their token: delete it, or if you intend this, "+
				"run with the right destroy: dsvctl secret label %[1]s:%[2]s %s=true", secret.Namespace, secret.Key, dotenv.AllowLoaderLabel))
		}
	}
	if err := sec.refuseUnsafe(ns, env); err != nil { // No value is read in vain.
		return Environment{}, err
	}
	if env.Secrets, err = r.fetch(ctx); err != nil {
		return Environment{}, err
	}
	for _, secret := range env.Secrets {
		if fault, isWrapped := dotenv.WrappedFault(secret.Found); isWrapped {
			env.object(fault.Name + " " + fault.Detail)
		}
	}
	if err := sec.refuseUnsafe(ns, env); err != nil {
		request.Wipe(env.Secrets)
		return Environment{}, err
	}
	return env, nil
}

// object adds an objection, unless there are too many to show.
func (env *Environment) object(text string) {
	const maxObjections = 20
	if len(env.Objections) < maxObjections {
		env.Objections = append(env.Objections, text)
	}
}

// refuseUnsafe returns the error for the objections to an environment. It is no 404, which would say that all is gone.
func (sec *Secrets) refuseUnsafe(ns dsv.Namespace, env Environment) error {
	if len(env.Objections) == 0 || !sec.RefusesUnsafeReads(ns) {
		return nil
	}
	return dsv.E(dsv.KindUnprocessable, dsv.CodeUnprocessable, strings.Join(env.Objections, "\n"))
}

// environmentVersion returns Environment.Version. A share set never stands for two values, whereas the number of a
// version is used again after a purge or a restore.
func environmentVersion(versions []meta.Version) uint64 {
	h := sha256.New()
	for _, v := range versions {
		fmt.Fprintln(h, v.Path.Key, v.ShareSet)
	}
	return 1 + binary.BigEndian.Uint64(h.Sum(nil))%math.MaxInt32
}
