package api

import (
	"sync"
	"testing"
)

// What a request fails to release would count against its token until the node restarts.
func TestConcurrentChargesAreAllReleased(t *testing.T) {
	account := memoryAccount{quotas: &quotas{maxMemory: maxMemory}, caller: "app"}
	var layers sync.WaitGroup
	for range 4 {
		layers.Go(func() {
			for range 100_000 {
				if err := account.charge(1); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	layers.Wait()
	account.release()
	if left := account.quotas.memory.Of("app"); left != 0 {
		t.Errorf("%d bytes stay charged", left)
	}
}
