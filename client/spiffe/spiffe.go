// Package spiffe lets the client log in with a JWT-SVID. It is a separate package so that only its users depend on
// gRPC.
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

// JWT returns a source that requests a JWT-SVID from the Workload API at an address like unix:///run/spire/agent.sock.
// An empty address stands for SPIFFE_ENDPOINT_SOCKET, and an empty audience for [client.DefaultAudience].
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
