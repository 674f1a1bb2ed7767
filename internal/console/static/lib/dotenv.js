// Reads plain .env files. It refuses values on which common parsers disagree, and no message quotes a value.
// It follows dsvctl secret import, and is stricter in a few cases. tests/interop/ui/parsers.mjs runs the cases of both.

const MAX_LENGTH = 1 << 20;
const BLANK = /[ \t]*(?:#[^\n]*)?\n/y;
const NAME = /[ \t]*(export[ \t]+)?(\w[\w.-]{0,255})[ \t]*=/y;
const QUOTED = /[ \t]*(?:'([^']*)'|"([^"\\]*(?:\\[^][^"\\]*)*)")[ \t]*(?:#[^\n]*)?\n/y;
const REST = /[^\n]*\n/y;
const USUAL_NAME = /^(_?[A-Z][A-Z0-9_]*|[a-z0-9]+(_[a-z0-9]+)+)$/;
const VARIABLE = /\$[\w{([!@#*?$-]/;

/** What other tools put in the place of a value, or of a whole file. secretfile/encryptions.go has the same list. */
const B64 = "[A-Za-z0-9+/]";
const PADDED = "[A-Za-z0-9+/=]";
const CIPHERTEXT_ANYWHERE = [
  String.raw`ENC\[\s*AES256_GCM\W+data\s*:`, // sops
  String.raw`\$ANSIBLE_VAULT;\d\.\d;`,
  String.raw`ENC\[(PKCS7|GPG|KMS|GKMS|VAULT),\s*${B64}`, // eyaml
  String.raw`EJ\[1:${B64}{43}=:`, // ejson
  String.raw`\$\{aes-gcm-nopadding::`, // Quarkus
  String.raw`\{AQAAAB${PADDED}{30,}\}`, // Jenkins
];
const CIPHERTEXT_AS_VALUE = [
  `encrypted:${B64}{40}`, // dotenvx
  `v1:${B64}{16}:${B64}{22}`, // Pulumi
  `eyJpdiI6I${B64}{40}`, // Laravel
  String.raw`ENC\(${PADDED}{16,}\)`, // Jasypt
  String.raw`\{cipher\}\S`, // Spring Cloud Config
  String.raw`!\[${PADDED}{12,}\]`, // Mule
  String.raw`\{(AES|AES256|3DES|aes|xor)\}${PADDED}{8}`, // WebLogic and WebSphere
  String.raw`CfDJ8[\w+/-]{60}`, // .NET
  "AQAAANCMnd8BFdERjHoAwE|01000000d08c9ddf0115d1118c7a00c04fc297eb", // Windows
  `AQ[IE]CAH[g-j]${B64}{40}`, // AWS KMS
  String.raw`vault:v\d+:${B64}{38}`,
  String.raw`2\.${B64}{22}==\|${PADDED}{24,}\|`, // Bitwarden
  `Ag[A-D]${B64}{700}`, // Sealed Secrets
];
const CIPHERTEXT_AS_FILE = [
  String.raw`(\d+:)?(base64|hex):(\d+:)?${PADDED}{8,}-${B64}{16,24}-|[0-9a-f]{16}-[0-9a-f]{24}-[0-9a-f]{32}`, // Doppler
  String.raw`${PADDED}+--${B64}{16}--${B64}{22}==\s*$`, // Rails
  String.raw`<\?php // [\w-]+\.\w+\.[0-9a-f]{6} on `, // Symfony
  "\0GITCRYPT\0",
  "# STRONGBOX ENCRYPTED RESOURCE",
  String.raw`age-encryption\.org/v1|YWdlLWVuY3J5cHRpb24ub3JnL3Yx|-----BEGIN AGE ENCRYPTED FILE-----`,
  "-----BEGIN PGP MESSAGE-----",
  "Salted__|U2FsdGVkX1", // OpenSSL
  String.raw`gAAAAA[\w-]{90}`, // Fernet
];
const IN_VALUE = new RegExp(
  `${CIPHERTEXT_ANYWHERE.join("|")}|(^|[=:])[ \\t\\xa0\\x85]*["'\`]?(${CIPHERTEXT_AS_VALUE.join("|")})`,
  "m",
);
const AT_START = new RegExp(
  `^\\s*(${[...CIPHERTEXT_ANYWHERE, ...CIPHERTEXT_AS_VALUE, ...CIPHERTEXT_AS_FILE].join("|")})`,
);
/** dotenv-vault, Pulumi and Travis CI mark ciphertext only by its name. */
const BY_NAME = new RegExp(`^(DOTENV_VAULT_\\w+=${B64}{38}|secure=${B64}{40})`);
const ENCRYPTED = "is encrypted by another tool. Decrypt the file first.";
const KEY_WITHOUT_QUOTES = "looks like the end of a key in base64. Put all of that key in one pair of quotes.";

/** A reference of a template, also one that is misspelt. */
const REFERENCE = /\b(secret|enc|urlencode)\(/;
const MISSPELT =
  /^(enc|encrypt|secert|secret )\([\w./:@#%-]+\)$|(^|[^\w \t\n])(secrets?|url_?encode)\([\w./:@#%-]+[ |)]/i;

/** What a shell reads differently in a value without quotes. */
const SHELL_SYNTAX = {
  backtick: /`/,
  backslash: /\\(\W|n|$)|^(?![A-Za-z]:\\).*\\/, // Only a Windows path without sops's \n is unambiguous.
  semicolon: /^[^;]*;$|[;&][ \t]*export[ \t]/,
  quote: /^[^ \t"'[{][^ \t"']*("[^"]*"|'[^']*')/,
  "~": /(^|:)~[\w.+-]*([/:]|$)/,
};

/** @type {Record<string, string>} */
const ESCAPES = { n: "\n", r: "\r" };

/** Returns the values by name, or throws an error that names the first faulty line. @param {string} file */
export function parseDotenv(file) {
  if (file.length > MAX_LENGTH) throw new Error("The file is larger than 1 MiB. Use dsvctl secret import.");
  const text = file.replace(/^\uFEFF/, "").replace(/\r(\n|$)/g, "\n") + "\n";
  if (AT_START.test(text)) throw new Error(`Line 1 ${ENCRYPTED}`);
  /** @type {Map<string, string>} */
  const values = new Map();
  const names = new Set(text.split("\n").map((line) => new RegExp(NAME).exec(line)?.[2]));
  let at = 0;

  /** @param {RegExp} pattern */
  function take(pattern) {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match) at = pattern.lastIndex;
    if (match?.[0].includes("\0")) throw new Error("has a NUL character.");
    if (match?.[0].includes("\r")) throw new Error("has a carriage return that is not part of a line end.");
    return match;
  }

  /** @param {string} name @param {boolean} exported */
  function takeValue(name, exported) {
    const quoted = take(QUOTED);
    const written = (quoted ?? take(REST))?.[0] ?? "";
    const source = quoted ? (quoted[1] ?? quoted[2]) : written.slice(0, -1);
    if (isCiphertext(name, quoted ? source : source.split(/[ \t]#/, 1)[0].trim())) throw new Error(ENCRYPTED);
    if (!quoted) return { value: unquoted(source, exported), bare: true };
    if (quoted[1] === undefined) return { value: doubleQuoted(source) };
    return { value: singleQuoted(source, written, (other) => other !== name && names.has(other)) };
  }

  /** Returns the value if it has no quotes, and else "". @param {string} above The same of the line above. */
  function takeAssignment(above) {
    const [head, exported, name] = take(NAME) ?? [""];
    if (!name) throw new Error("is not NAME=value.");
    const { value, bare } = takeValue(name, Boolean(exported));
    if (REFERENCE.test(value) || MISSPELT.test(value))
      throw new Error("belongs to a template. Use dsvctl env encrypt.");
    const endsLikeBase64 = bare && !exported && value === "" && head.length % 4 === 0;
    if (endsLikeBase64 && continues(above, name)) throw new Error(KEY_WITHOUT_QUOTES);
    if (values.has(name) && values.get(name) !== value) throw new Error(`gives ${name} a second value. Remove one.`);
    values.set(name, value);
    return bare ? value : "";
  }

  let above = "";
  while (at < text.length) {
    const start = at;
    try {
      above = take(BLANK) ? "" : takeAssignment(above);
    } catch (error) {
      const line = text.slice(0, start).split("\n").length;
      throw new Error(`Line ${line} ${/** @type {Error} */ (error).message}`);
    }
  }
  return values;
}

/** @param {string} name @param {string} value */
function isCiphertext(name, value) {
  return IN_VALUE.test(value) || AT_START.test(value) || BY_NAME.test(`${name}=${value}`);
}

/**
 * Reports whether a line like "YWi=" is the last line of a long value in base64, rather than an empty variable.
 * @param {string} above @param {string} name
 */
function continues(above, name) {
  const isLong = above.startsWith("-----BEGIN ") || (above.length >= 60 && !above.includes(" "));
  const isWrapped = [60, 64, 76].includes(above.length) && !/^[0-9a-f]+$|=$/i.test(above) && !name.includes("_");
  return isLong && (isWrapped || !USUAL_NAME.test(name));
}

/** @param {string} source @param {string} written @param {(name: string) => boolean} isOtherVariable */
function singleQuoted(source, written, isOtherVariable) {
  const namesOther = [...source.matchAll(/\$\{(\w+)/g)].some(([, name]) => isOtherVariable(name));
  if (namesOther || /\\[\\$]/.test(source) || /\\'.*'/.test(written))
    throw new Error("is ambiguous even in single quotes. Use dsvctl secret import, which shows both readings.");
  if (source.startsWith("-----BEGIN ") && source.includes("\\n"))
    throw new Error("has a key with \\n, which single quotes keep as two characters. Put it in double quotes.");
  return source;
}

/** @param {string} source */
function doubleQuoted(source) {
  if (source.includes("`")) throw ambiguous("backtick");
  if (VARIABLE.test(source)) throw ambiguous("$");
  const isPEM = source.startsWith("-----BEGIN "); // Elsewhere \n may be text, as in C:\new.
  const doubtful = isPEM ? /\\[^nr]/ : /\\/;
  if (doubtful.test(source)) throw ambiguous("backslash");
  return source.replace(/\\([nr])/g, (_, letter) => ESCAPES[letter]);
}

/** @param {string} source @param {boolean} exported */
function unquoted(source, exported) {
  const [padded] = source.split(/[ \t]#/, 1);
  const value = padded.trim();
  const padding = padded.replace(value, "");
  if (/[^ \t]/.test(padding) || /^\x85|\x85$/.test(value)) throw ambiguous("special space");
  if (/^['"]/.test(value)) throw new Error("has an unclosed quote, or text after the closing quote.");
  if (/^=+$/.test(value)) throw new Error(KEY_WITHOUT_QUOTES);
  if (/[ \t][A-Z][A-Z0-9_]*=/.test(padded)) throw ambiguous("second assignment");
  for (const [what, pattern] of Object.entries(SHELL_SYNTAX)) {
    if (pattern.test(value)) throw ambiguous(what);
  }
  if (exported && /[ \t;]/.test(value)) throw ambiguous("space or semicolon");
  if (VARIABLE.test(value)) throw ambiguous("$");
  if (value.includes("#")) throw ambiguous("#");
  return value;
}

/** @param {string} what */
function ambiguous(what) {
  return new Error(`has a ${what} that programs read differently. Write the value that you mean in single quotes.`);
}
