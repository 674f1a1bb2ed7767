package run

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/dotenv"
)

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

func isLoaderVariable(name string) bool {
	prefixes := []string{"DSV_", "LD_", "DYLD_", "BASH_FUNC_", "LUA_INIT", "CORECLR_", "COR_", "GIT_CONFIG", "NPM_CONFIG_"}
	return slices.Contains(strings.Fields(loaderVariables+systemLoaders), foldName(name)) ||
		slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(strings.ToUpper(name), p) })
}

// loaderFaults returns a fault for each loader variable of f that is passed on, and that allow does not name.
func loaderFaults(f *dotenv.File, only, allow []string) []dsv.Fault {
	return lists.FilterMap(f.Assignments(), func(x dotenv.Assignment) (dsv.Fault, bool) {
		refused := !x.NameOnly && isLoaderVariable(x.Name) && !slices.Contains(allow, x.Name) && (only == nil || slices.Contains(only, x.Name))
		return dsv.Fault{Line: x.Line, Name: x.Name, Code: dsv.CodeInvalid, Detail: "can make programs run other code, or give away their token: if it is meant, give --allow " + x.Name}, refused
	})
}
