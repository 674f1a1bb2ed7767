package recovery

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestTheListsOfAnEarlierHeaderAreJoinedInOrder(t *testing.T) {
	const earlier = `{"upgrades_from_8":["ZA=="],"later_upgrades":["Yw=="],"upgrades":["Yg=="],"configs":["YQ=="]}`
	var stored storedHeader
	if err := json.Unmarshal([]byte(earlier), &stored); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprintf("%s", stored.merged().Configs); got != "[a b c d]" {
		t.Errorf("the CONFIGs are %s", got)
	}
}
