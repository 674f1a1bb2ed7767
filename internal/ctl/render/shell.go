package render

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

var shellLanguage = language{
	name: "a shell", files: extension(`sh|bash|zsh|ksh|bashrc|zshrc|zshenv|profile|bash_profile|envrc`),
	filters: []dotenv.Filter{dotenv.Shell}, scan: scanShell,
	begins: func(text string) bool { return shebang.MatchString(text) },
}

var shebang = regexp.MustCompile(`^#!.*\b(ba|da|a|k|z)?sh\b`)

// notCR stands in for a carriage return during parsing. The parser drops a CR before a line end, whereas a shell keeps it.
const notCR = "\ue00d"

// shellScan is the state of a scan of a script at one node.
type shellScan struct {
	*scan
	word           *shellWord
	quoting        quoting
	isPreprocessed bool // Backquotes or ${...} process the text before its quoting applies.
	strict         bool // The text is a number, a pattern or a name.

	stmt     *syntax.Stmt
	redirect *syntax.Redirect
	commands map[*syntax.Word]bool // the words that another shell runs
}

// shellWord is a word while it is read.
type shellWord struct {
	node   *syntax.Word
	text   strings.Builder // with an x for each variable and command
	states map[int]shellScan
}

func scanShell(s *scan, _ hints) error {
	text := strings.ReplaceAll(asUTF8(s.text), "\r", notCR)
	file, err := syntax.NewParser(syntax.KeepComments(true)).Parse(strings.NewReader(text), "")
	if err != nil {
		return tooDeepIf(err, "nesting is deeper")
	}
	stack := []shellScan{{scan: s, commands: map[*syntax.Word]bool{}}}
	syntax.Walk(file, func(n syntax.Node) bool {
		top := len(stack) - 1
		if n != nil {
			stack = append(stack, stack[top].enter(n))
			return true
		}
		if left := stack[top]; left.word != nil && left.word != stack[top-1].word {
			left.addWord()
		}
		stack = stack[:top]
		return true
	})
	return nil
}

// enter records a node, and returns the state for its children.
func (s shellScan) enter(n syntax.Node) shellScan {
	switch n := n.(type) {
	case *syntax.Comment:
		s.addComment(n.Text, "")
		return s
	case *syntax.DblQuoted: // A word is the same however its pieces are quoted.
		s.quoting = doubleQuotes
		return s
	case *syntax.SglQuoted:
		s.isPreprocessed = s.isPreprocessed || s.quoting != unquoted
		s.quoting = singleQuotes
		if n.Dollar {
			s.quoting = dollarQuotes
		}
		s.addText(n.Value)
		return s
	case *syntax.Lit:
		s.addText(n.Value)
		return s
	}
	s.addToOutline(fmt.Sprintf("%T", n), "")
	if s.word != nil {
		s.word.text.WriteByte('x')
		s.word = nil
	}
	switch n := n.(type) {
	case *syntax.Stmt:
		s.stmt, s.redirect, s.quoting, s.strict = n, nil, unquoted, false
	case *syntax.CallExpr:
		s.findCommands(n.Args)
	case *syntax.Redirect:
		s.redirect = n
	case *syntax.CmdSubst:
		s.isPreprocessed = s.isPreprocessed || n.Backquotes
	case *syntax.ParamExp:
		isDefault := n.Exp != nil && n.Exp.Op <= syntax.AssignUnsetOrNull
		s.isPreprocessed = s.isPreprocessed || s.quoting != unquoted
		s.strict = s.strict || !isDefault && (s.quoting != unquoted || n.Index != nil || n.Slice != nil)
		s.redirect = nil
	case *syntax.ArithmExp, *syntax.ArithmCmd, *syntax.LetClause, *syntax.CStyleLoop, *syntax.ExtGlob:
		s.strict = true
	case *syntax.Word:
		s.word = &shellWord{node: n}
		if s.redirect != nil && n == s.redirect.Hdoc {
			s.quoting = hereQuoting(s.redirect.Word)
		}
	}
	return s
}

func hereQuoting(delimiter *syntax.Word) quoting {
	if name := delimiter.Lit(); name == "" || strings.Contains(name, `\`) {
		return literalHereDocument
	}
	return hereDocument
}

// findCommands notes the arguments that are lines for a shell.
func (s shellScan) findCommands(args []*syntax.Word) {
	for i := 2; i < len(args); i++ {
		if commandFlag.MatchString(args[i-1].Lit()) && shellName.MatchString(args[i-2].Lit()) {
			s.commands[args[i]] = true
		}
	}
}

func (s shellScan) addText(raw string) {
	text := strings.ReplaceAll(s.quoting.decode(raw), notCR, "\r")
	s.outline.WriteString(text)
	if s.word == nil {
		return
	}
	s.word.text.WriteString(text)
	for _, index := range markersIn(text) {
		if s.word.states == nil {
			s.word.states = map[int]shellScan{}
		}
		s.word.states[index] = s
	}
}

func (s shellScan) addWord() {
	states := s.word.states
	if states == nil {
		return
	}
	f := &field{text: s.word.text.String(), block: s.quoting == hereDocument || s.quoting == literalHereDocument}
	f.bare = func(index int) bool { return states[index].quoting == unquoted }
	f.write = func(all substitutions) string {
		for _, x := range all {
			if detail := states[x.index].write(x, f.isWhole()); detail != "" {
				return detail
			}
		}
		return ""
	}
	program := s.program()
	switch {
	case s.commands[s.word.node], f.block && s.runsShell():
		f.command = knownCommand
	case program == "ssh", program == "eval", program == "su":
		f.command = likelyCommand
	}
	if f.block {
		f.name = s.target()
	}
	s.fields = append(s.fields, f)
}

// program returns the name of the statement's command, or "".
func (s shellScan) program() string {
	if call, ok := s.stmt.Cmd.(*syntax.CallExpr); ok && len(call.Args) > 0 {
		return call.Args[0].Lit()
	}
	return ""
}

// runsShell reports whether the statement starts a shell that reads its standard input, as sudo bash and bash -s do.
func (s shellScan) runsShell() bool {
	call, ok := s.stmt.Cmd.(*syntax.CallExpr)
	if !ok {
		return false
	}
	for _, arg := range slices.Backward(call.Args) {
		if word := arg.Lit(); !strings.HasPrefix(word, "-") {
			return shellName.MatchString(word)
		}
	}
	return false
}

// target returns the end of the name of the file that the statement writes, or "".
func (s shellScan) target() (name string) {
	var file *syntax.Word
	if call, ok := s.stmt.Cmd.(*syntax.CallExpr); ok && len(call.Args) > 1 && (s.program() == "tee" || call.Args[1].Lit() == "tee") {
		file = call.Args[len(call.Args)-1]
	}
	for _, r := range s.stmt.Redirs[:min(len(s.stmt.Redirs), 8)] {
		if file == nil && r.N == nil && (r.Op == syntax.RdrOut || r.Op == syntax.AppOut) {
			file = r.Word
		}
	}
	if file == nil {
		return ""
	}
	syntax.Walk(file, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Lit:
			name = n.Value
		case *syntax.SglQuoted:
			name = n.Value
		}
		_, isCommand := n.(*syntax.CmdSubst)
		return !isCommand
	})
	return name
}
