// Reads plain .env files. It refuses values on which common parsers disagree, and no message quotes a value.

const MAX_LENGTH = 1 << 20;
const BLANK = /[ \t]*(?:#[^\n]*)?\n/y;
const NAME = /[ \t]*(?:export[ \t]+)?([A-Za-z_][\w.-]*)[ \t]*=/y;
const QUOTED = /[ \t]*(?:'([^']*)'|"([^"\\]*(?:\\[^][^"\\]*)*)")[ \t]*(?:#[^\n]*)?\n/y;
const REST = /([^\n]*)\n/y;
const VARIABLE = /\$[\w{($]/;

/** What a shell reads differently in a value without quotes. */
const SHELL_SYNTAX = {
  backtick: /`/,
  backslash: /\\(\W|$)/,
  semicolon: /^[^;]*;$/,
  "second assignment": /[ \t][A-Z][A-Z0-9_]*=/,
  quote: /^[^\s"'[{]+("[^"]*"|'[^']*')/,
  "~": /(^|:)~[\w.+-]*([/:]|$)/,
};

/** @type {Record<string, string>} */
const ESCAPES = { n: "\n", r: "\r" };

/** Returns the values by name, or throws an error that names the first faulty line. @param {string} file */
export function parseDotenv(file) {
  if (file.length > MAX_LENGTH) throw new Error("The file is larger than 1 MiB. Use dsvctl secret import.");
  const text = file.replace(/^\uFEFF/, "").replace(/\r\n?/g, "\n") + "\n";
  /** @type {Map<string, string>} */
  const values = new Map();
  let at = 0;

  /** @param {RegExp} pattern */
  function take(pattern) {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match) at = pattern.lastIndex;
    return match;
  }

  function takeAssignment() {
    const name = take(NAME)?.[1];
    if (!name) throw new Error("is not NAME=value.");
    const quoted = take(QUOTED);
    const value = quoted ? (quoted[1] ?? doubleQuoted(quoted[2])) : unquoted(take(REST)?.[1] ?? "");
    if (/\b(secret|enc|urlencode)\(/.test(value)) throw new Error("belongs to a template. Use dsvctl env encrypt.");
    if (/^(encrypted:|ENC\[)/.test(value)) throw new Error("is encrypted by another tool. Decrypt the file first.");
    if (values.has(name) && values.get(name) !== value) throw new Error(`gives ${name} a second value. Remove one.`);
    values.set(name, value);
  }

  while (at < text.length) {
    const start = at;
    try {
      if (!take(BLANK)) takeAssignment();
    } catch (error) {
      const line = text.slice(0, start).split("\n").length;
      throw new Error(`Line ${line} ${/** @type {Error} */ (error).message}`);
    }
  }
  return values;
}

/** @param {string} source */
function doubleQuoted(source) {
  if (VARIABLE.test(source)) throw ambiguous("$");
  const isPEM = source.startsWith("-----BEGIN "); // Elsewhere \n may be text, as in C:\new.
  const doubtful = isPEM ? /\\[^nr]/ : /\\/;
  if (doubtful.test(source)) throw ambiguous("backslash");
  return source.replace(/\\([nr])/g, (_, letter) => ESCAPES[letter]);
}

/** @param {string} source */
function unquoted(source) {
  const [padded] = source.split(/[ \t]#/, 1);
  const value = padded.trim();
  const padding = padded.replace(value, "");
  if (/[^ \t]/.test(padding)) throw ambiguous("special space");
  if (/^['"]/.test(value)) throw new Error("has a quote that is not closed, or text after it.");
  for (const [what, pattern] of Object.entries(SHELL_SYNTAX)) {
    if (pattern.test(value)) throw ambiguous(what);
  }
  if (VARIABLE.test(value)) throw ambiguous("$");
  if (value.includes("#")) throw ambiguous("#");
  return value;
}

/** @param {string} what */
function ambiguous(what) {
  return new Error(`has a ${what} that programs read differently. Write the value that you mean in single quotes.`);
}
