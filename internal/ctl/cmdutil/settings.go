package cmdutil

import (
	"cmp"
	"errors"
	"io/fs"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/base/yamlfile"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// Options can be given as global flags, or in the configuration file, $XDG_CONFIG_HOME/dsv/config.yaml.
type Options struct {
	Addr      contexts.Addrs `yaml:"addr"`
	TokenFile string         `yaml:"token_file"`
	CA        string         `yaml:"ca"`
	Namespace string         `yaml:"namespace"`
	Output    string         `yaml:"output"`
	Timeout   time.Duration  `yaml:"timeout"`
	Login     loginOptions   `yaml:"login"`

	context, environment string // only flags
}

// Register adds the global flags to fs.
func (f *Options) Register(fs *pflag.FlagSet) {
	fs.StringVar(&f.context, "context", "", "cluster to use, by its name in dsvctl context list (DSV_CONTEXT)")
	fs.StringSliceVar((*[]string)(&f.Addr), "addr", nil, "nodes to ask, https://host:port; repeat or separate with commas (DSV_ADDR)")
	fs.StringVar(&f.TokenFile, "token-file", "", "file with the token (DSV_TOKEN, DSV_TOKEN_FILE)")
	fs.StringVar(&f.CA, "ca", "", "file with the CA's certificate, PEM (DSV_CA, or its text in DSV_CA_PEM)")
	fs.StringVarP(&f.environment, "environment", "e", "", "environment of the project, like prod (DSV_ENVIRONMENT)")
	fs.StringVarP(&f.Namespace, "namespace", "n", "", "namespace, like team-a/app (DSV_NAMESPACE)")
	fs.StringVarP(&f.Output, "output", "o", "", "table, json or yaml")
	fs.DurationVar(&f.Timeout, "timeout", 0, "time limit for each call, including retries (default 15s)")
}

// ContextFlag returns the value of --context. The field is private, so that it is no key of the configuration file.
func (f *Options) ContextFlag() string { return f.context }

// EnvironmentFlag returns the value of -e.
func (f *Options) EnvironmentFlag() string { return f.environment }

// Settings are the effective settings of a command. Flags take precedence, then the environment, the project file, and
// the context or else the configuration file.
type Settings struct {
	Options
	Node    dsv.NodeID // the node that must answer at Addr, or "" for any
	NoRetry bool       // No address is tried twice.
	Token   dsv.Secret
	CAPEM   string // At most one of CA and CAPEM is set.

	AutoLogin *client.AutoLogin // nil if there is a token, or no way to log in
	LogsIn    bool              // the command makes or ends a login, so it needs no credential

	endToEndOptions
	BeforeGateway     *Settings // the settings before useGatewayToken, or nil if that has not run
	lacksGatewayToken bool

	projectSettings
	Context      contexts.Choice
	CheckContext func() error // reports what loadContext has deferred; nil until that has run
}

// DropCredentials makes later clients send no token.
func (s *Settings) DropCredentials() {
	s.TokenFile = ""
	s.Token = dsv.Secret{}
	s.AutoLogin = nil
	s.lacksGatewayToken = false
}

// Load computes the settings. It opens no connection.
func (a *App) Load(cmd *cobra.Command) error {
	if err := refuseEmptyFlags(cmd.Flags()); err != nil {
		return err
	}
	file, err := readSettings(contexts.For(a.Getenv).ConfigPath())
	if err != nil {
		return err
	}
	file = loadContext(a, file)
	s := &a.Settings
	s.Addr = a.Flags.Addr
	if len(s.Addr) == 0 && a.Getenv("DSV_ADDR") != "" {
		s.Addr = strings.Split(a.Getenv("DSV_ADDR"), ",")
	}
	if len(s.Addr) == 0 {
		s.Addr = file.Addr
	}
	if s.CA = a.Flags.CA; s.CA == "" {
		s.CAPEM = a.Getenv("DSV_CA_PEM")
	}
	if s.CA == "" && s.CAPEM == "" {
		s.CA = cmp.Or(a.Getenv("DSV_CA"), file.CA)
	}
	s.Namespace = s.chooseNamespace(a.Flags, a.Getenv("DSV_NAMESPACE"), file.Namespace)
	s.Output = cmp.Or(a.Flags.Output, file.Output, "table")
	if a.NamesJWT() { // The environment takes precedence over the file.
		file.TokenFile = ""
	}
	s.TokenFile = a.Flags.TokenFile
	if t := a.Getenv("DSV_TOKEN"); s.TokenFile == "" && t != "" {
		s.Token = client.TokenOf([]byte(t))
		if file := a.Getenv("DSV_TOKEN_FILE"); file != "" {
			a.Note("note: using the token in DSV_TOKEN, which overrides DSV_TOKEN_FILE (%s)", file)
		}
	} else {
		s.TokenFile = cmp.Or(s.TokenFile, a.Getenv("DSV_TOKEN_FILE"), file.TokenFile)
	}
	loadLogin(a, file.Login)
	s.Timeout = cmp.Or(a.Flags.Timeout, file.Timeout)
	if s.Timeout < 0 || cmd.Flags().Changed("timeout") && a.Flags.Timeout == 0 {
		return Usage("timeout must be more than 0")
	}
	if at := cmd.Flags().Lookup("at"); at != nil && at.Changed && terminal.Is(a.Stderr) {
		a.Note("as of %s", at.Value)
	}
	if s.Output != "table" && s.Output != "json" && s.Output != "yaml" {
		return Usage("output must be table, json or yaml")
	}
	loadEndToEnd(a, cmd)
	return nil
}

// refuseEmptyFlags refuses a flag that is given with an empty value, as by --out "$FILE" where FILE is not set. The
// flag would otherwise count as absent, which could mean another namespace, another token, or a secret on standard
// output.
func refuseEmptyFlags(fs *pflag.FlagSet) (err error) {
	fs.Visit(func(f *pflag.Flag) {
		if v := f.Value.String(); v == "" || v == "[]" && f.Value.Type() != "stringArray" { // commands check the items of an array themselves
			err = Usage("--" + f.Name + " is empty: is a variable not set? Give it a value, or leave it out")
		}
	})
	return err
}

// readSettings reads the file. A missing file, or no path, gives empty settings.
func readSettings(path string) (Options, error) {
	var s Options
	d := yamlfile.Decoder{SkipNull: true}
	if err := d.Read(path, &s); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	return s, nil
}

// Client returns a new client of the cluster that the settings name.
func (a *App) Client() (*client.Client, error) {
	s := &a.Settings
	if s.CheckContext != nil {
		if err := s.CheckContext(); err != nil {
			return nil, err
		}
	}
	if len(s.Addr) == 0 {
		return nil, Usage("no cluster is configured: give --addr, or set DSV_ADDR, or choose a cluster with dsvctl context")
	}
	if err := s.checkMode(); err != nil {
		return nil, err
	}
	cfg := client.Config{
		Endpoints: s.Addr, Node: s.Node, Token: s.Token, TokenFile: s.TokenFile, CAFile: s.CA, CAPEM: []byte(s.CAPEM),
		Timeout: s.Timeout, Once: s.NoRetry, UserAgent: "dsvctl/" + version.Build() + a.agentSuffix,
		Fingerprint: s.Fingerprint,
	}
	memory := ProtectionMemory(a)
	cfg.Login = s.AutoLogin
	cfg.Confirmed = memory.Confirmed
	cfg.BeforeNamespace = a.CheckCluster
	cfg.BeforeValue = memory.BeforeValue
	cfg.Lagging = a.warnOfLag
	a.WarnIfReadable(s.TokenFile)
	if showsWaitNotes(a) {
		var noted sync.Once
		cfg.Waiting = func(err error) {
			a.Waiting.Stop()
			noted.Do(func() { a.Note("%v\ntrying again; Ctrl-C ends it", err) })
		}
	}
	c, err := e2e.New(cfg)
	return c, explainOverriddenToken(a, err)
}

// ReadToken reads a token file. It refuses an empty one, and warns if other users can read it.
func (a *App) ReadToken(path string) (dsv.Secret, error) {
	b, err := textfile.ReadBytes(path, textfile.MaxSize)
	if err != nil {
		return dsv.Secret{}, Usage("token file: " + err.Error())
	}
	a.WarnIfReadable(path)
	if client.TokenOf(b).Len() == 0 {
		return dsv.Secret{}, Usage("token file: " + path + " is empty")
	}
	return client.TokenOf(b), nil
}

// WarnIfReadable warns of a token file that other users can access.
func (a *App) WarnIfReadable(path string) {
	if disk.OpenToOthers(path) {
		a.Note("warning: %s can be read by other users: %s", path, disk.MakePrivateCommand(path))
	}
}

// Namespace returns the namespace of the settings, or an error that says how to name one.
func (a *App) Namespace() (dsv.Namespace, error) {
	if a.Settings.Namespace == "" {
		return dsv.Namespace{}, Usage("no namespace: give -n, or set DSV_NAMESPACE")
	}
	if err := a.Settings.CheckNamespace(a.Settings.Namespace); err != nil {
		return dsv.Namespace{}, err
	}
	return dsv.ParseNamespace(a.Settings.Namespace)
}

// Path parses an argument of the form [NS:]KEY.
func (a *App) Path(arg string) (dsv.Path, error) {
	if ns, key, ok := strings.Cut(arg, ":"); ok {
		return dsv.ParsePath(ns, key)
	}
	if i := strings.LastIndexByte(arg, '/'); i >= 0 {
		return dsv.Path{}, Usage("a key cannot contain /: write NAMESPACE:KEY, like " + arg[:i] + ":" + arg[i+1:])
	}
	ns, err1 := a.Namespace()
	key, err2 := dsv.ParseKey(arg)
	return dsv.Path{NS: ns, Key: key}, cmp.Or(err1, err2)
}
