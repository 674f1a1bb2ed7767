package main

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
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/contexts"
)

// options can be given as global flags, or in the configuration file, $XDG_CONFIG_HOME/dsv/config.yaml.
type options struct {
	Addr      contexts.Addrs `yaml:"addr"`
	TokenFile string         `yaml:"token_file"`
	CA        string         `yaml:"ca"`
	Namespace string         `yaml:"namespace"`
	Output    string         `yaml:"output"`
	Timeout   time.Duration  `yaml:"timeout"`
	Login     loginOptions   `yaml:"login"`

	context string // only a flag
}

func (f *options) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.context, "context", "", "cluster to use, by its name in dsvctl context list (DSV_CONTEXT)")
	fs.StringSliceVar((*[]string)(&f.Addr), "addr", nil, "nodes to ask, https://host:port; repeat or separate with commas (DSV_ADDR)")
	fs.StringVar(&f.TokenFile, "token-file", "", "file with the token (DSV_TOKEN, DSV_TOKEN_FILE)")
	fs.StringVar(&f.CA, "ca", "", "file with the CA's certificate, PEM (DSV_CA, or its text in DSV_CA_PEM)")
	fs.StringVarP(&f.Namespace, "namespace", "n", "", "namespace, like team-a/app (DSV_NAMESPACE)")
	fs.StringVarP(&f.Output, "output", "o", "", "table, json or yaml")
	fs.DurationVar(&f.Timeout, "timeout", 0, "time for one call in all, retries included (default 15s)")
}

// contextFlag returns the value of --context. The field is private, so that it is no key of the configuration file.
func (f *options) contextFlag() string { return f.context }

// settings is what counts: flags, then the environment, the project file, and the context or else the file.
type settings struct {
	options
	node  dsv.NodeID // that must answer at Addr; "" for any
	once  bool       // no address is asked twice
	token dsv.Secret
	caPEM string // one of CA and caPEM at most

	autoLogin  *client.AutoLogin // nil if there is a token, or no way to log in
	logsIn     bool              // the command makes or ends a login, so it needs no credential
	hedgeAfter time.Duration     // as in client.Config

	endToEndOptions
	direct            *settings // as they were before turnToGateway, or nil
	lacksGatewayToken bool

	projectSettings
	context  contexts.Choice
	announce func() error // see loadContext; nil before it
}

// dropCredentials has later clients send no token.
func (s *settings) dropCredentials() {
	s.TokenFile = ""
	s.token = dsv.Secret{}
	s.autoLogin = nil
	s.lacksGatewayToken = false
}

// load works the settings out. It opens no connection.
func (a *app) load(cmd *cobra.Command) error {
	if err := notBlank(cmd.Flags()); err != nil {
		return err
	}
	file, err := readSettings(contexts.For(a.getenv).ConfigPath())
	if err != nil {
		return err
	}
	file = a.loadContext(file)
	s := &a.set
	s.Addr = a.flags.Addr
	if len(s.Addr) == 0 && a.getenv("DSV_ADDR") != "" {
		s.Addr = strings.Split(a.getenv("DSV_ADDR"), ",")
	}
	if len(s.Addr) == 0 {
		s.Addr = file.Addr
	}
	if s.CA = a.flags.CA; s.CA == "" {
		s.caPEM = a.getenv("DSV_CA_PEM")
	}
	if s.CA == "" && s.caPEM == "" {
		s.CA = cmp.Or(a.getenv("DSV_CA"), file.CA)
	}
	s.Namespace = s.chooseNamespace(cmp.Or(a.flags.Namespace, a.getenv("DSV_NAMESPACE")), file.Namespace)
	s.Output = cmp.Or(a.flags.Output, file.Output, "table")
	if a.namesJWT() { // The environment goes before the file.
		file.TokenFile = ""
	}
	s.TokenFile = a.flags.TokenFile
	if t := a.getenv("DSV_TOKEN"); s.TokenFile == "" && t != "" {
		s.token = client.TokenOf([]byte(t))
		if file := a.getenv("DSV_TOKEN_FILE"); file != "" {
			a.note("note: the token is that of DSV_TOKEN, which overrides %s of DSV_TOKEN_FILE", file)
		}
	} else {
		s.TokenFile = cmp.Or(s.TokenFile, a.getenv("DSV_TOKEN_FILE"), file.TokenFile)
	}
	a.loadLogin(file.Login)
	s.Timeout = cmp.Or(a.flags.Timeout, file.Timeout)
	if s.Timeout < 0 || cmd.Flags().Changed("timeout") && a.flags.Timeout == 0 {
		return usage("timeout must be more than 0")
	}
	if at := cmd.Flags().Lookup("at"); at != nil && at.Changed && terminal.Is(a.stderr) {
		a.note("as of %s", at.Value)
	}
	if s.Output != "table" && s.Output != "json" && s.Output != "yaml" {
		return usage("output must be table, json or yaml")
	}
	a.loadEndToEnd(cmd)
	return nil
}

// notBlank refuses a flag that is given with an empty value, as by --out "$FILE" where FILE
// is not set. It would count as not given: another namespace, another token, or a secret
// on standard output.
func notBlank(fs *pflag.FlagSet) (err error) {
	fs.Visit(func(f *pflag.Flag) {
		if v := f.Value.String(); v == "" || v == "[]" && f.Value.Type() != "stringArray" { // commands check the items of an array themselves
			err = usage("--" + f.Name + " is empty: is a variable not set? Leave it out if nothing is meant")
		}
	})
	return err
}

// readSettings reads the file. A missing file, or no path, gives empty settings.
func readSettings(path string) (options, error) {
	var s options
	d := yamlfile.Decoder{SkipNull: true}
	if err := d.Read(path, &s); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	return s, nil
}

// client is a client by the settings.
func (a *app) client() (*client.Client, error) {
	s := &a.set
	if s.announce != nil {
		if err := s.announce(); err != nil {
			return nil, err
		}
	}
	if len(s.Addr) == 0 {
		return nil, usage("no node to ask: give --addr, or set DSV_ADDR, or choose a cluster with dsvctl context")
	}
	if err := s.checkMode(); err != nil {
		return nil, err
	}
	cfg := client.Config{
		Endpoints: s.Addr, Node: s.node, Token: s.token, TokenFile: s.TokenFile, CAFile: s.CA, CAPEM: []byte(s.caPEM),
		Timeout: s.Timeout, HedgeAfter: s.hedgeAfter, Once: s.once, UserAgent: "dsvctl/" + version.Build(),
		Fingerprint: s.fingerprint,
	}
	memory := newMemory(a)
	cfg.Login = s.autoLogin
	cfg.Confirmed = memory.Confirmed
	cfg.BeforeValue = memory.BeforeValue
	a.warnIfReadable(s.TokenFile)
	if a.tellsOfWaiting() {
		var told sync.Once
		cfg.Waiting = func(err error) {
			a.waiting.End()
			told.Do(func() { a.note("%v\ntrying again; Ctrl-C ends it", err) })
		}
	}
	c, err := e2e.New(cfg)
	return c, a.explainOverriddenToken(err)
}

func (a *app) readToken(path string) (dsv.Secret, error) {
	b, err := textfile.ReadBytes(path, textfile.MaxSize)
	if err != nil {
		return dsv.Secret{}, usage("token file: " + err.Error())
	}
	a.warnIfReadable(path)
	if client.TokenOf(b).Len() == 0 {
		return dsv.Secret{}, usage("token file: " + path + " is empty")
	}
	return client.TokenOf(b), nil
}

// warnIfReadable warns of a token file that other users can access.
func (a *app) warnIfReadable(path string) {
	if disk.OpenToOthers(path) {
		a.note("warning: %s may be read by others than its owner: %s", path, disk.MakePrivateCommand(path))
	}
}

// namespace is the one the settings name.
func (a *app) namespace() (dsv.Namespace, error) {
	if a.set.Namespace == "" {
		return dsv.Namespace{}, usage("no namespace: give -n, or set DSV_NAMESPACE")
	}
	if err := a.set.checkNamespace(a.set.Namespace); err != nil {
		return dsv.Namespace{}, err
	}
	return dsv.ParseNamespace(a.set.Namespace)
}

// path reads [NS:]KEY.
func (a *app) path(arg string) (dsv.Path, error) {
	if ns, key, ok := strings.Cut(arg, ":"); ok {
		return dsv.ParsePath(ns, key)
	}
	if i := strings.LastIndexByte(arg, '/'); i >= 0 {
		return dsv.Path{}, usage("a key has no /: write NAMESPACE:KEY, like " + arg[:i] + ":" + arg[i+1:])
	}
	ns, err1 := a.namespace()
	key, err2 := dsv.ParseKey(arg)
	return dsv.Path{NS: ns, Key: key}, cmp.Or(err1, err2)
}
