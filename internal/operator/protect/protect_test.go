package protect

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func TestARestoreBelowTheLevelDropsNoPrefixInSilence(t *testing.T) {
	_, err := AfterRestore(&setup.Topology{Protected: []string{"pay"}}, meta.Config{Level: format.Protected.Since() - 1})
	if err == nil || !strings.Contains(err.Error(), "cannot protect pay") {
		t.Error(err)
	}
}
