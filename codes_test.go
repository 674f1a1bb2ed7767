package dsv

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestCodesListsEveryConstant(t *testing.T) {
	source, err := os.ReadFile("errors.go")
	if err != nil {
		t.Fatal(err)
	}
	var declared []Code
	for _, match := range regexp.MustCompile(`Code = "(\w+)"`).FindAllSubmatch(source, -1) {
		declared = append(declared, Code(match[1]))
	}
	if !slices.Equal(Codes(), declared) {
		t.Errorf("Codes returns %v, want %v", Codes(), declared)
	}
}
