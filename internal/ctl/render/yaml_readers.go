package render

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// yamlReader is the program that reads a document of YAML.
type yamlReader int

const (
	unknownReader yamlReader = iota
	composeReader
	kubernetesReader
	settingsReader // of a kubeconfig or the like
	springReader
)

var (
	composeFiles = regexp.MustCompile(`(^|[._-])(compose|docker-stack)([._-].*)?\.ya?ml(\.|$)`)
	composeKeys  = regexp.MustCompile(`^(version|name|services|networks|volumes|configs|secrets|include|models|x-.*)$`)
	serviceKeys  = []string{"image", "build", "extends", "environment", "container_name"}
)

func yamlReaderOf(root *yaml.Node, h hints) yamlReader {
	switch {
	case isKubernetesSettings(root):
		return settingsReader
	case valueOf(root, "apiVersion") != nil && valueOf(root, "kind") != nil:
		return kubernetesReader
	case h.uses(dotenv.Compose), h.isNamed(composeFiles), isCompose(root):
		return composeReader
	case h.isNamed(springFiles), valueOf(root, "spring") != nil:
		return springReader
	}
	return unknownReader
}

var settingsKinds = regexp.MustCompile(`Config(uration)?$`)

// isKubernetesSettings reports whether a document only looks like an object of Kubernetes. A kubeconfig, for example,
// is read by a program that starts no container.
func isKubernetesSettings(root *yaml.Node) bool {
	kind := valueOf(root, "kind")
	return kind != nil && settingsKinds.MatchString(kind.Value) && valueOf(root, "apiVersion") != nil && valueOf(root, "spec") == nil
}

// valueOf returns what a mapping has under a key, or nil.
func valueOf(n *yaml.Node, key string) *yaml.Node {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return nil
}

// isCompose reports whether a document has a service of Compose, and no key that Compose would refuse.
func isCompose(root *yaml.Node) bool {
	services := valueOf(root, "services")
	if services == nil || services.Kind != yaml.MappingNode {
		return false
	}
	for i := 0; i < len(root.Content); i += 2 {
		if !composeKeys.MatchString(root.Content[i].Value) {
			return false
		}
	}
	for _, service := range services.Content {
		for _, key := range serviceKeys {
			if valueOf(service, key) != nil {
				return true
			}
		}
	}
	return false
}

// These match what Compose and Kubernetes expand. Both read $$ as one dollar sign.
var (
	composeVariable    = regexp.MustCompile(`\$[$\w{]`)
	kubernetesVariable = regexp.MustCompile(`\$[$(]`)
)

// isArgument reports whether the node is an argument of a container, or the value of one of its variables in Kubernetes.
func (y yamlScan) isArgument() bool {
	return y.key(0) == "value" && y.key(1) == "env" || y.inList && slices.Contains([]string{"command", "args", "entrypoint", "test"}, y.key(0))
}

// holdsBase64 reports whether Kubernetes decodes what an object has under a key.
func (y yamlScan) holdsBase64(object *yaml.Node, key string) bool {
	switch key {
	case "data":
		kind := valueOf(object, "kind")
		return kind != nil && kind.Value == "Secret"
	case "binaryData", "caBundle":
		return y.reader == kubernetesReader || y.reader == settingsReader
	}
	return y.reader == settingsReader && strings.HasSuffix(key, "-data")
}

// inHook reports whether the node is in the command of a container's lifecycle hook, where Kubernetes expands nothing.
func (y yamlScan) inHook() bool {
	return y.key(1) == "exec" && (y.key(2) == "postStart" || y.key(2) == "preStop")
}

var (
	helmFiles = regexp.MustCompile(`(^|[._-])values([._-].*)?\.ya?ml(\.|$)`)

	// Helm reads each number as a float, and a chart prints one of these with an exponent, as 1.234567e+06.
	helmExponent = regexp.MustCompile(`^-?\d{7}`)
)

// needsQuotes reports whether the document's reader would refuse or respell a number or a boolean that others keep.
func (y yamlScan) needsQuotes(word string) bool {
	return yamlKept().MatchString(word) && (y.needsString() || y.forHelm && helmExponent.MatchString(word))
}

// needsString reports whether the document's reader would refuse a number or a boolean at the node.
func (y yamlScan) needsString() bool {
	isData := len(y.keys) == 2 && (y.key(1) == "stringData" || y.key(1) == "data")
	wantsText := y.reader == composeReader || y.reader == kubernetesReader || y.reader == settingsReader
	return wantsText && y.isArgument() || y.reader == kubernetesReader && isData
}

// setReader records in a field what the document's reader expands in it.
func (y yamlScan) setReader(f *field) {
	switch {
	case y.reader == composeReader && !y.isKey:
		f.compose, f.write = true, doublingDollars(f, composeVariable)
	case y.reader == kubernetesReader && y.isArgument() && !y.inHook():
		f.kubernetes, f.write = true, doublingDollars(f, kubernetesVariable)
	case y.reader == springReader:
		f.spring = true
	case y.reader == unknownReader:
		f.expands = anyVariable
	}
}

// doublingDollars wraps a field's write for a reader that expands what variable matches, so that each $ becomes $$. A
// value with a filter stays as it is if no variable can begin in it.
func doublingDollars(f *field, variable *regexp.Regexp) func(substitutions) string {
	write := f.write
	return func(all substitutions) string {
		for _, x := range all {
			mayJoin := strings.HasSuffix(x.intended, "$") && !f.isWhole()
			if x.Filter == "" || mayJoin || variable.MatchString(x.intended) {
				x.intended = strings.ReplaceAll(x.intended, "$", "$$")
			}
		}
		return write(all)
	}
}

var (
	scriptKeys  = regexp.MustCompile(`^(run|shell|commands|runcmd|bootcmd|(\w+[_-])?script)$`)
	programKeys = regexp.MustCompile(`^(command|cmd|entrypoint|exec)$`) // whose lists have arguments, not lines
	shellName   = regexp.MustCompile(`(^|/)(ba|da|a|k|z)?sh$`)
	commandFlag = regexp.MustCompile(`^-[a-z]*c$`)
)

// commandUnder says whether a string under that key is a line for a shell.
func commandUnder(key string) command {
	if scriptKeys.MatchString(key) || programKeys.MatchString(key) {
		return likelyCommand
	}
	return noCommand
}

// command says whether the node is a line for a shell. Compose splits its command as a shell does.
func (y yamlScan) command() command {
	key := y.key(0)
	sibling := func(back int) string {
		if back > len(y.siblings) {
			return ""
		}
		return y.siblings[len(y.siblings)-back].Value
	}
	isComposeCommand := y.key(2) == "services" && (key == "command" || key == "entrypoint") || y.key(1) == "healthcheck" && key == "test"
	switch {
	case y.inList && (sibling(1) == "CMD-SHELL" || commandFlag.MatchString(sibling(1)) && shellName.MatchString(sibling(2))):
		return knownCommand
	case y.inList && programKeys.MatchString(key):
		return noCommand
	case !y.inList && y.reader == composeReader && isComposeCommand:
		return knownCommand
	}
	return commandUnder(key)
}
