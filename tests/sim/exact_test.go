package sim

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv/tests/kit/overlay/exact"
)

var (
	twice = flag.Bool("twice", false, "play each seed twice, and fail unless both runs are the same")
	alone = flag.Bool("alone", false, "this is the process that TestExact has started for one seed")
)

const resultMark = "result: "

// TestExact is TestRandom with runs that should repeat exactly; -twice checks that. Each seed has a process of its own, since
// libraries keep pools and caches from one run to the next. As many run at once as there are processors.
func TestExact(t *testing.T) {
	if *alone {
		b, _ := json.Marshal(playSeed(t, *seed)) // plain fields always encode
		fmt.Printf("%s%s\n", resultMark, b)
		return
	}
	if !exact.Enabled {
		t.Skip("make sim runs this")
	}
	all := newTotals()
	var group errgroup.Group
	group.SetLimit(runtime.NumCPU())
	for s := *seed; s < *seed+*seeds; s++ {
		group.Go(func() error {
			t.Run(fmt.Sprint("seed=", s), func(t *testing.T) {
				first := playAlone(t, s)
				t.Log("fingerprint", first.Fingerprint)
				if all.add(first); *twice && playAlone(t, s).Fingerprint != first.Fingerprint {
					t.Error("the second run has another fingerprint: something is random that does not follow from the seed")
				}
			})
			return nil
		})
	}
	_ = group.Wait()
	t.Log(all)
}

func playAlone(t *testing.T, seed uint64) (r result) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestExact$", "-test.cpu=1", "-alone",
		fmt.Sprint("-seed=", seed), fmt.Sprint("-length=", *length), fmt.Sprint("-flips=", *flips), fmt.Sprint("-logs=", *logs), "-quorum="+*quorum,
		"-fault="+*focus, fmt.Sprint("-partitions=", *partitionsFlag))
	cmd.Env = append(os.Environ(), "GOGC=300", "GODEBUG=adaptivestackstart=0,gcshrinkstackoff=1") // for speed alone
	out, err := cmd.CombinedOutput()
	said, rest, _ := bytes.Cut(out, []byte(resultMark))
	if err == nil {
		err = json.NewDecoder(bytes.NewReader(rest)).Decode(&r)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	_, _ = os.Stdout.Write(said)
	return r
}
