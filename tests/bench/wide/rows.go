package main

import (
	"fmt"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// The other rows are compared with these.
const (
	reads  = "go/get-batches"
	writes = "go/put-batches"
)

// row is one feature through one interface, applied to all secrets. Only do is timed.
type row struct {
	name, batch       string
	before, do, check step
	flat              bool // it is for one namespace
	atMost            int  // the feature's limit on secrets; 0 = none
}

var (
	envFile   = writeFile("env", func(s secret) string { return s.key + "=" + s.value })
	yamlFile  = writeFile("yaml", func(s secret) string { return fmt.Sprintf("%q: %q", s.name(), s.value) })
	template  = writeFile("dsv", func(s secret) string { return s.key + "=secret(" + s.key + ")" })
	deleteAll = ctl("secret delete -r TREE: --yes")

	leavesStored = steps(isStored, leaves("stored"))
	givenStored  = given("stored", putBatches)
	givenDeleted = given("deleted", givenStored, mark, deleteAll)
)

// rows has those that read first, since some of them search the whole cluster.
var rows = []row{
	{name: reads, batch: reads, do: getBatches, check: hasValues},
	{name: "go/get", batch: reads, do: getEach, check: hasValues},
	{name: "go/environment", batch: reads, do: getEnvironments, check: hasValues, flat: true, atMost: dotenv.MaxSecret},
	{name: "go/list", batch: reads, do: listTree(0), check: hasNames},
	{name: "go/list-expiring", batch: reads, do: listTree(2 * month), check: hasExpiring},
	{name: "http/get-batches", batch: reads, do: httpGetBatches, check: hasValues},
	{name: "vault/read", batch: reads, do: vaultRead, check: hasValues},
	{name: "vault/list", batch: reads, do: vaultList, check: hasNames},
	{name: "console/list", batch: reads, do: consoleList("deleted=true&last_change=true"), check: hasNames},
	{name: "python/get-many", batch: reads, do: python("get"), check: hasValues},
	{name: "python/list", batch: reads, do: python("list"), check: hasNames},
	{name: "node/get-many", batch: reads, do: node("get"), check: hasValues},
	{name: "node/list", batch: reads, do: node("list"), check: hasNames},
	{name: "dsvctl/list", batch: reads, do: ctl("secret list -r TREE: -o json"), check: steps(printedNames, hasNames)},
	{
		name: "dsvctl/list-expiring", batch: reads,
		do: ctl("secret list -r TREE: --expiring 60d -o json"), check: steps(printedNames, hasExpiring),
	},
	{
		name: "dsvctl/list-written-before", batch: reads, before: mark,
		do: ctl("secret list -r TREE: --written-before MARK -o json"), check: steps(printedNames, hasNames),
	},
	{name: "dsvctl/export", batch: reads, do: ctl("secret export -r -n TREE --with-metadata=false -"), check: steps(printedObject, hasValues)},
	{name: "dsvctl/export-env", batch: reads, do: ctl("secret export -n TREE --format env -"), check: printsValues, flat: true},
	{name: "dsvctl/history", batch: reads, do: ctl("secret history TREE: --limit 1000 -o json"), check: printsKeys, flat: true},
	{name: "dsvctl/run", batch: reads, do: ctl("run -n TREE -- env"), check: printsValues, flat: true, atMost: dotenv.MaxSecret},
	{
		name: "dsvctl/env-render", batch: reads, before: template,
		do: ctl("env render -n TREE NAME.dsv"), check: printsValues, flat: true, atMost: dotenv.MaxSecret,
	},
	{name: "dsvctl/scan", batch: reads, before: envFile, do: findsLeaks(ctl("scan -r TREE: NAME.env -o json")), check: printsKeys},
	{name: "dsvctl/exposed", batch: reads, before: leak, do: ctl("audit exposed NAME -o json"), check: printsKeys},
	{name: "dsvctl/exposed-compare", batch: reads, before: leak, do: ctl("audit exposed NAME --compare -o json"), check: printsKeys},

	{name: writes, batch: writes, do: putBatches, check: leavesStored},
	{name: "go/put", batch: writes, do: putEach, check: leavesStored},
	{name: "go/erase", batch: writes, before: givenStored, do: erase, check: isEmpty},
	{name: "http/put-batches", batch: writes, do: httpPutBatches, check: leavesStored},
	{name: "vault/write", batch: writes, do: vaultWrite, check: steps(vaultRead, hasValues)},
	{name: "python/batch", batch: writes, do: python("put"), check: leavesStored},
	{name: "node/batch", batch: writes, do: node("put"), check: leavesStored},
	{name: "dsvctl/import", batch: writes, before: yamlFile, do: ctl("secret import -n TREE NAME.yaml"), check: leavesStored},
	{name: "dsvctl/import-env", batch: writes, before: envFile, do: ctl("secret import -n TREE NAME.env"), check: leavesStored, flat: true},
	{name: "dsvctl/import-vault", batch: writes, do: ctl("secret import -n TREE vault:" + shared), check: steps(vaultRead, hasValues)},
	{
		name: "dsvctl/import-cluster", batch: writes, before: addContext,
		do: ctl("secret import -n TREE dsv:NAME/" + shared + " --history"), check: isStored,
	},
	{name: "dsvctl/copy", batch: writes, do: ctl("secret copy -r " + shared + ": TREE:"), check: leavesStored},
	{name: "dsvctl/delete", batch: writes, before: steps(givenStored, mark), do: deleteAll, check: steps(isEmpty, leaves("deleted"))},
	{name: "dsvctl/purge", batch: writes, before: givenStored, do: ctl("secret purge -r TREE: --yes"), check: isEmpty},
	{name: "dsvctl/undelete", batch: writes, before: givenDeleted, do: ctl("secret undelete -r TREE: --since MARK --yes"), check: isStored},
	{name: "dsvctl/rollback", batch: writes, before: givenDeleted, do: ctl("secret rollback TREE: --at MARK --yes"), check: isStored, flat: true},
	{
		name: "dsvctl/move", batch: writes, before: givenStored,
		do: ctl("secret move -r TREE: TREE-new: --yes"), check: steps(isEmpty, in("-new", isStored)),
	},
	{name: "dsvctl/rotate", batch: writes, before: rotateFile, do: ctl("rotate NAME.yaml"), check: steps(listTree(0), hasNames), atMost: 1000},

	// These come last, since they protect a prefix, which the rows above would report as left out.
	{name: "end-to-end/put-batches", batch: writes, before: endToEnd, do: putBatches, check: steps(isStored, leaves("protected"))},
	{name: "end-to-end/get-batches", batch: reads, before: steps(endToEnd, given("protected", putBatches, isStored)), do: getBatches, check: hasValues},
}
