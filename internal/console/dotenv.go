package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// parseDotenv returns the variables of a plain .env file in its order. Like dsvctl secret import, it refuses
// ciphertext, pointers into another vault, and values on which programs disagree.
func parseDotenv(text []byte) ([]byte, error) {
	const name = "the text"
	var guard foreign.Guard
	if excess := new(dotenv.Size).Add(text).Excess(); excess != "" {
		return nil, dsv.Invalid("", name+" has more than "+excess+": split it")
	}
	if err := guard.CheckFile(name, text); err != nil {
		return nil, err
	}
	file, faults := dotenv.Parse(text)
	switch {
	case len(faults) > 0:
		return nil, foreign.ExplainUnreadable(name, text, refusal(faults[0]))
	case len(file.References()) > 0:
		return nil, dsv.Invalid("", name+" has secret() or enc(), so it is a template. Use dsvctl env encrypt")
	case len(file.Assignments()) > dsv.MaxBatchOps:
		return nil, dsv.Invalid("", fmt.Sprintf("one save takes up to %d changes. Use dsvctl secret import", dsv.MaxBatchOps))
	}
	if faults := file.ForeignFaults(guard); len(faults) > 0 {
		return nil, refusal(faults[0])
	}
	marked, faults := file.Mark(nil, false)
	defer func() {
		for _, value := range marked.Values {
			value.Wipe()
		}
	}()
	if len(faults) > 0 {
		return nil, foreign.ExplainUnreadable(name, text, refusal(faults[0]))
	}
	for _, skipped := range marked.Skipped {
		if skipped.Detail != dotenv.EmptyDetail {
			return nil, refusal(skipped)
		}
		if marked.Values[skipped.Name].Len() > 0 {
			skipped.Detail = "was already assigned a different value: remove one of them"
			return nil, refusal(skipped)
		}
	}

	var variables []dsv.Op
	for _, a := range file.Assignments() {
		if a.NameOnly { // The word may be a part of a value, so it is not shown.
			return nil, refusal(dsv.Fault{Line: a.Line, Detail: "is not NAME=value"})
		}
		key, err := dsv.ParseKey(a.Name)
		if err != nil {
			return nil, refusal(dsv.Fault{Line: a.Line, Name: "the name", Detail: "cannot be that of a secret"})
		}
		if slices.ContainsFunc(variables, func(v dsv.Op) bool { return v.Key == key }) {
			continue
		}
		variables = append(variables, dsv.Op{Kind: dsv.OpPut, Key: key, Value: marked.Values[a.Name]})
	}

	// The values bypass encoding/json, whose buffers cannot be wiped.
	answer := []byte(`{"variables":`)
	return append(dsv.AppendList(answer, variables, func(v dsv.Op) dsv.Secret { return v.Value }), '}'), nil
}

func refusal(f dsv.Fault) error {
	if f.Name != "" {
		f.Detail = f.Name + " " + f.Detail
	}
	if strings.Contains(f.Detail, " --") {
		f.Detail += ". The flags are those of dsvctl secret import"
	}
	return dsv.Invalid("", fmt.Sprintf("line %d: %s", f.Line, f.Detail))
}
