// Package dotenv reads .env files that name secrets and writes them with the
// values filled in; every other byte stays as it is. It works on text only: the
// caller reads files and fetches secrets.
//
// Begin with Parse. File.References lists what to fetch, and Render writes the
// file. File.Mark and File.Template make such a file from one with plain values.
//
// # The text
//
// A file is lines of NAME=value, NAME alone, comments and blank lines. Below, a reader is a program that parses such files.
// This package follows the common readers where they agree. Where they differ, it reads like this:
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
// No command is ever run: $(x) and `x` are text, and so are $X and ${X}, except where File.WithVariables expands them.
// They are recognised, so that a value never becomes one: outside single quotes they are active, which means that some
// reader expands them.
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
// A secret() that is embedded in other text may have only letters, digits and . _ - and must not begin with . or -.
// urlencode() accepts any value, but only as a whole user, password or parameter of a URL, or between two / of an http
// path. Otherwise Render and Variables report a fault. The same holds for ${NAME} if NAME has a secret in its value,
// except that more text may follow a URL in NAME. How a program interprets such a value still depends on the text
// around it: in YAML, null and 0123 are strings only in quotes.
//
// # Dialects
//
// Render fills in values for the reader that will read the file. For each line it takes the first of these that the
// dialect reads back correctly: the value in place, escaped for the quotes around it; the whole value rewritten in one
// of the dialect's quotings; the whole line rewritten, with its comment above it. If none works, that line is a fault.
// Finally Render parses the whole output and compares it, unless the dialect is no .env format.
//
//	smart       bare if it is safe everywhere, also when sourced by a shell;
//	            else 'x'; else "x" with \ " $ ` and line ends escaped. An
//	            unquoted value of many lines that needs no escape gets "x".
//	            Lines without a reference are not touched; see Incompatible.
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
// All dialects but smart also rewrite the lines without references, so that their readers get the values that this
// package reads. The dialects that are no .env format have neither comments nor names without a value.
//
// # Round trip
//
// Where the plaintext of enc(NAME) is taken from an assignment of the file, that assignment becomes a reference in the
// quoting (none, single, double) under which smart writes back the bytes that were there. Such a quoting exists for the
// usual values: bare words and URLs, quoted strings with or without escapes, keys of many lines. Where none exists (a
// bare value with blanks, "#", "&" or "$", needless escapes), the value is the same to every reader that agreed on the
// old bytes, but is written with other quotes; Plan and Marked name these.
package dotenv
