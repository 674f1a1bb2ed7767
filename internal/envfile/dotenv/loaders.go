package dotenv

import (
	"slices"
	"strings"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// AllowLoaderLabel, with the value "true", lets @all of Vault's API give a secret although [MayBecomeLoader].
// Whoever may write a secret must not decide that alone, so setting the label needs the verb destroy.
const AllowLoaderLabel = "dsv.allow-loader"

// loaderVariables are the environment variables that make a program, a shell or a language runtime load or run other code.
// Someone who may write a secret must not get a shell through them, nor a token through DSV_ADDR.
const loaderVariables = ` PATH GCONV_PATH GLIBC_TUNABLES LOCPATH OPENSSL_CONF OPENSSL_MODULES OPENSSL_ENGINES
 BASH_ENV SHELLOPTS BASHOPTS PROMPT_COMMAND PS4 ZDOTDIR FPATH
 NODE_OPTIONS NODE_PATH NODE_REPL_EXTERNAL_MODULE PYTHONPATH PYTHONHOME PYTHONSTARTUP PYTHONINSPECT PYTHONBREAKPOINT PYTHONWARNINGS
 PERL5OPT PERL5LIB PERLLIB PERL5DB RUBYOPT RUBYLIB GEM_PATH GEM_HOME BUNDLE_GEMFILE PHPRC PHP_INI_SCAN_DIR LUA_PATH LUA_CPATH
 JAVA_TOOL_OPTIONS _JAVA_OPTIONS JDK_JAVA_OPTIONS JAVA_OPTS CLASSPATH MAVEN_OPTS GRADLE_OPTS DOTNET_STARTUP_HOOKS DOTNET_ADDITIONAL_DEPS
 R_PROFILE R_PROFILE_USER R_ENVIRON ERL_FLAGS ERL_AFLAGS ERL_ZFLAGS GOFLAGS RUSTC_WRAPPER MAKEFLAGS
 GIT_SSH GIT_SSH_COMMAND GIT_EXEC_PATH GIT_EXTERNAL_DIFF GIT_PROXY_COMMAND GIT_TEMPLATE_DIR GTK_MODULES QT_PLUGIN_PATH
 PAGER MANPAGER GIT_PAGER PSQL_PAGER EDITOR VISUAL GIT_EDITOR GIT_SEQUENCE_EDITOR PSQL_EDITOR BROWSER LESS LESSOPEN LESSCLOSE
 GIT_ASKPASS SSH_ASKPASS SUDO_ASKPASS RSYNC_RSH SVN_SSH TAR_OPTIONS GNUMAKEFLAGS MAKEFILES HOME XDG_CONFIG_HOME PYTHONUSERBASE
 CC CXX SHELL BUN_OPTIONS YARN_YARN_PATH PYTEST_ADDOPTS PYTEST_PLUGINS PYTHONPLATLIBDIR GUNICORN_CMD_ARGS CATALINA_OPTS `

// windowsLoaders are the additional loader variables of Windows.
const windowsLoaders = ` COMSPEC PATHEXT PSMODULEPATH SYSTEMROOT WINDIR USERPROFILE APPDATA LOCALAPPDATA `

// IsLoaderVariable reports whether a variable can make programs run other code, or give away their token, on a system
// that is named as in runtime.GOOS. Windows has all such variables of the other systems, and ignores case.
func IsLoaderVariable(name, system string) bool {
	prefixes := []string{"DSV_", "LD_", "DYLD_", "BASH_FUNC_", "LUA_INIT", "CORECLR_", "COR_", "GIT_CONFIG", "NPM_CONFIG_"}
	upper := strings.ToUpper(name)
	names := loaderVariables
	if system == "windows" {
		name, names = upper, loaderVariables+windowsLoaders
	}
	return slices.Contains(strings.Fields(names), name) ||
		slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(upper, p) })
}

// MayBecomeLoader reports whether a client of Vault's API may turn a secret into a loader variable. The client's system
// is unknown, and it may write a name in capitals and drop or replace its punctuation. So pa-th may become PATH, and
// ld-preload LD_PRELOAD.
func MayBecomeLoader(key string) bool {
	const drop = -1
	return slices.ContainsFunc([]rune{drop, '_'}, func(punctuation rune) bool {
		name := strings.Map(func(r rune) rune {
			if r == '_' || unicode.IsLetter(r) || unicode.IsNumber(r) {
				return r
			}
			return punctuation
		}, dsv.Unescape(key))
		return IsLoaderVariable(name, "windows")
	})
}

// AllowsLoader reports whether the labels of a secret have [AllowLoaderLabel].
func AllowsLoader(labels dsv.Labels) bool { return labels.Get(AllowLoaderLabel) == "true" }

// LoaderFault returns the fault for a loader variable that --allow does not name.
func LoaderFault(line int, name string) dsv.Fault {
	return invalid(line, name, "can make programs run other code, or leak their token: if you intend this, give --allow "+name)
}

// IsLoader reports whether a name in the dialect's output becomes a loader variable.
func (d Dialect) IsLoader(name string) bool {
	switch d.resolved().name {
	case "json", "yaml": // An object is no environment.
		return false
	case "systemd", "docker", "compose", "k8s":
		return IsLoaderVariable(name, "linux")
	}
	return IsLoaderVariable(name, "windows") // The output may be loaded there, or by zsh, for which path is PATH.
}

// LoaderFaults returns a fault for each loader variable whose value depends on a secret, unless allow names it.
func (f *File) LoaderFaults(to Dialect, allow []string) []dsv.Fault {
	allowed := lists.Set(allow)
	hasSecret := map[string]bool{}
	usesSecret := func(variable [][]byte) bool { return hasSecret[string(variable[1])+string(variable[4])] }
	return lists.FilterMap(f.items, func(it *item) (dsv.Fault, bool) {
		isSecret := len(it.refs) > 0 || len(hasSecret) > 0 && slices.ContainsFunc(f.variables(it), usesSecret)
		if isSecret {
			hasSecret[it.name] = true
		}
		return LoaderFault(it.line, it.name), isSecret && !allowed[it.name] && to.IsLoader(it.name)
	})
}
