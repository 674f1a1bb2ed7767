package signing

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// putSetting sends a signed setting, and repeats it after a 504 until the timeout, so that it outlasts a failover of
// Kafka. A setting takes effect only once, however often it is sent.
func putSetting(
	ctx context.Context, put func(context.Context, dsv.Setting) (dsv.SettingApplied, error), s dsv.Setting, timeout time.Duration,
) (dsv.SettingApplied, error) {
	retrying, cancel := context.WithTimeout(ctx, cmp.Or(timeout, client.DefaultTimeout))
	defer cancel()
	done, first := put(ctx, s)
	for err := first; dsv.CodeOf(err) == dsv.CodeOutcomeUnknown && sleep.For(retrying, 500*time.Millisecond); {
		done, err = put(retrying, s)
		// The ID of a new token is random, so only an earlier try can have taken it.
		if err == nil || s.Type == auth.TokenType && dsv.CodeOf(err) == dsv.CodeExists {
			return done, nil
		}
	}
	return done, first // The refusal of a later try does not tell what became of the first.
}
