// Package dotenv reads .env files that name secrets and writes them with the
// values filled in; every other byte stays as it is. It works on text only: the
// caller reads files and fetches secrets.
//
// Begin with Parse. File.References lists what to fetch, and Render writes the
// file. File.Mark and File.Template make such a file from one with plain values.
//
// # The text
//
// A file is lines of NAME=value, NAME alone, comments and blank lines. The
// reading is the one that the common parsers share; what they do not share is
// read like this:
//
//   - A byte order mark, blanks before a name, "export " and blanks around "="
//     are allowed. A name is of [A-Za-z0-9._-] and brackets. NAME alone
//     ("inherit it") is kept and has no value. "NAME: value" is a fault.
//   - An unquoted value ends at the line end or at a blank before "#"; blanks
//     around it do not count. foo#bar and A=#foo are values. Back-ticks and
//     back-slashes are ordinary characters, but \$ is a $. Several lines in back-ticks are a fault.
//   - A value in single quotes is literal and may span lines. If it cannot end at
//     a \', because text follows, each \' in it is an apostrophe.
//   - In double quotes \n, \r, \t, \", \\, \$ and \` are escapes, any other
//     back-slash stands for itself; it may span lines.
//   - Line ends in a quoted value are read as LF, also where they are CRLF.
//   - Only a comment may follow a closing quote.
//   - The last assignment of a name counts.
//
// No command is ever run: $(x) and `x` are text, and so are $X and ${X}, but where
// File.WithVariables fills them in. They are recognised, so that a value never becomes
// one: outside single quotes they are active, which means that some reader expands them.
//
// # References
//
// A value may hold, bare or in quotes, any number of
//
//	secret(NAME)  secret(ns/sub:NAME)  secret(NAME@3)  secret(NAME@2026-01-31T00:00:00Z)
//	urlencode(NAME)  the same, but with %40 for @ and the like, as URLs have it
//	secret(NAME | default "text" | b64 | urlencode)  with any of these filters, in this order; json in place of b64
//	secret(NAME@-1)  the version before the current one
//	secret(NAME#field)  one field of a JSON object
//	secret(NAME | file)  the path of a file with the value, which the caller of WithVariables makes
//	enc(NAME)
//
// and may be, as a whole and unquoted, enc("literal"), which stores the literal
// (read like any quoted value) under the line's own name. "secret(" and the others
// after a letter, digit or "_" are text. There is no escape; a reference that
// is not well-formed, or stands inside ${...} or after $(, $[ or a back-tick that
// is active, is a fault: a shell that sources the file could run its value. So is ${secret(NAME)}
// in any quotes, of which the braces would become part of the value.
//
// Beside other text a secret() has only letters, digits and . _ - and begins with no . or -.
// urlencode() takes any text, but stands only for a whole user, password or parameter of a URL,
// or between two / of an http path. Else Render and Variables have a fault. That holds for
// ${NAME}, too, where NAME has a secret in its value; a URL in NAME may go on after it. What a program makes of such a word is
// up to the text around it: in YAML null and 0123 are text only in quotes.
//
// # Dialects
//
// Render fills in values for the reader that will read the file. It writes a
// value in place, escaped for the quotes around it, if the dialect then reads
// what is meant; otherwise it writes the whole value anew, in the first of the
// dialect's forms that is read so; otherwise the whole line, its comment above it;
// otherwise that line is a fault. Then the whole file is read once more and compared, but for
// dialects that are no .env file.
//
//	smart       bare if it is safe everywhere, also when sourced by a shell;
//	            else 'x'; else "x" with \ " $ ` and line ends escaped. An
//	            unquoted value of many lines that needs no escape gets "x".
//	            Lines without a reference are not touched; see Unlike.
//	node        node --env-file: bare, or in quotes of a kind that the value lacks
//	dotenv      the same for the npm package
//	next        the same for Next.js: no variables are left to it, and each $ is \$
//	dotenvx     the same; $ and back-ticks only in '...'
//	python      python-dotenv: bare, or "x" with \ " and line ends escaped
//	docker      docker run --env-file: verbatim, one line, no quotes, no comment
//	            behind a value, no export
//	compose     as smart, but ` means nothing and is not escaped
//	systemd     EnvironmentFile=: bare, "x" with \ " $ ` escaped; no export
//	sh          bare, 'x', "x" with \ " $ ` escaped; line ends are literal
//	fish        set -gx NAME 'x'
//	powershell  ${env:NAME} = 'x'
//	json        an object of strings; comments and order of repeats are lost
//	yaml        a mapping of strings
//	k8s         a Secret manifest, named by "k8s:NAME"
//	github      the file that GITHUB_ENV names
//
// All but smart write the literal lines too as they are read here. The ones that are
// no .env file have neither comments nor names alone.
//
// # Round trip
//
// Where the plaintext of enc(NAME) is taken from an assignment of the file,
// that assignment becomes a reference in the quoting (none, single, double)
// under which smart writes back the bytes that were there. There is one for
// values as people write them: bare words and URLs, quoted strings with or
// without escapes, keys of many lines. Where there is none (a bare value with
// blanks, "#", "&" or "$", needless escapes), the value is the same to every
// reader that agreed on the old bytes, but is written with other quotes; Plan
// and Marked name these.
package dotenv
