// Package spiffe lets the client log in with a JWT-SVID. It stands apart so that only its users depend on gRPC.
package spiffe

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spiffe/go-spiffe/v2/svid/jwtsvid"
	"github.com/spiffe/go-spiffe/v2/workloadapi"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// JWT asks the Workload API at an address like unix:///run/spire/agent.sock for a JWT-SVID. The empty address is that
// of SPIFFE_ENDPOINT_SOCKET, and the empty audience is [client.DefaultAudience].
func JWT(address, audience string) client.JWTSource {
	var options []workloadapi.ClientOption
	if address != "" {
		options = append(options, workloadapi.WithAddr(address))
	}
	params := jwtsvid.Params{Audience: cmp.Or(audience, client.DefaultAudience)}
	return func(ctx context.Context) (dsv.Secret, error) {
		svid, err := workloadapi.FetchJWTSVID(ctx, params, options...)
		if err != nil {
			return dsv.Secret{}, fmt.Errorf("asking the SPIFFE Workload API: %w", err)
		}
		return dsv.SecretOf([]byte(svid.Marshal())), nil
	}
}
