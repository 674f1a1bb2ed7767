package keeper

import (
	"io"
	"net/http"
	"testing"
	"testing/synctest"
)

// After 101 Switching Protocols the body is the bare connection. A read of it would outlast every deadline.
func TestSwitchingProtocolsIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent, _ := io.Pipe()
		if _, err := readResponse(&http.Response{StatusCode: http.StatusSwitchingProtocols, ContentLength: -1, Body: silent}); err == nil {
			t.Error("it is taken for an answer")
		}
	})
}
