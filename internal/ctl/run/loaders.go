package run

import (
	"runtime"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// loaderFaults returns a fault for each loader variable of f that is passed on, and that allow does not name.
func loaderFaults(f *dotenv.File, only, allow []string) []dsv.Fault {
	return lists.FilterMap(f.Assignments(), func(x dotenv.Assignment) (dsv.Fault, bool) {
		isPassed := !x.NameOnly && (only == nil || slices.Contains(only, x.Name))
		refused := isPassed && dotenv.IsLoaderVariable(x.Name, runtime.GOOS) && !slices.Contains(allow, x.Name)
		return dotenv.LoaderFault(x.Line, x.Name), refused
	})
}
