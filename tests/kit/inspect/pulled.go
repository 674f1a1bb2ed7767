package inspect

import "github.com/dsvault/dsv/internal/protocol/wire"

// EditPulled returns the answer to a pull in which edit has changed each record. It panics on a malformed answer.
func EditPulled(answer []byte, edit func(*wire.LogRecord)) []byte {
	pulled := new(wire.Pulled)
	if err := wire.Unmarshal(answer, pulled, 0); err != nil {
		panic(err)
	}
	for _, r := range pulled.Ranges {
		for i, encoded := range r.Records {
			rec := new(wire.LogRecord)
			if err := wire.Unmarshal(encoded, rec, 0); err != nil {
				panic(err)
			}
			edit(rec)
			r.Records[i] = wire.Marshal(rec)
		}
	}
	return wire.Marshal(pulled)
}
