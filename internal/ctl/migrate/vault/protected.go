package vault

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/dsvault/dsv"
)

// refuseProtected fails if the server is a DSV cluster, and its lists would leave protected secrets out of a folder.
func (v *Client) refuseProtected(ctx context.Context, folder string) error {
	if !v.isDSV.Load() {
		return nil
	}
	native := http.Header{"Authorization": {"Bearer " + v.token}} // Vault's headers would select Vault's routes.
	answer, err := v.send(ctx, v.addr.JoinPath("v1", "whoami").String(), native)
	if err != nil {
		return err
	}
	if answer.status != http.StatusOK {
		return v.responseError("whoami", answer)
	}
	hidden := answer.Protected.Touching(dsv.EscapeSegment(strings.Trim(path.Join(v.namespace, folder), "/")))
	if len(hidden) == 0 {
		return nil
	}
	return dsv.E(dsv.KindDenied, dsv.CodeProtected, fmt.Sprintf(
		"the source is a DSV cluster, and Vault's API would leave out the protected secrets of %v: import from dsv:CONTEXT", hidden))
}
