package relay

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

func TestARefusalSaysWhetherTheValueWasSent(t *testing.T) {
	for _, cause := range []error{nil, preflight.ErrNotSent} {
		w := httptest.NewRecorder()
		sendError(w, &dsv.Error{Kind: dsv.KindDenied, Code: dsv.CodeProtected, Detail: "pay is protected", Err: cause})
		if strings.Contains(w.Body.String(), "not sent") != (cause != nil) {
			t.Errorf("with the cause %v: %s", cause, w.Body)
		}
	}
}
