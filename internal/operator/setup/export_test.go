package setup

// The tests that use setuptest are outside this package, since setuptest imports it. They need these names.

const (
	CustodiansFile = custodiansFile
	KeystoreFile   = keystoreFile
	LockFile       = lockFile

	Configured = configured
	Complete   = complete
)

type Progress = progress

var (
	Either         = either
	FirstConfig    = (*Topology).firstConfig
	ProgressFile   = Layout.progress
	ReadCustodians = readCustodians
	ReadToken      = readToken
)
