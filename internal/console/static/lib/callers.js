// Reads the name of a caller, and keeps a pasted token out of URLs and requests.

/** Returns a name as it is, and "token:ID" for the id or the text of a token. @param {string} text */
export function readCaller(text) {
  const given = text.trim();
  const id = /^[0-9a-f]{16}$|(?<=dsv\.)[0-9a-f]{16}\b/.exec(given);
  if (id) return `token:${id[0]}`;
  if (/dsv\.p\.|eyJ[\w-]+\.eyJ/.test(given))
    throw new Error("This is a JWT, a child token or a login token, so it was not sent. Give the caller's name or id.");
  return given;
}
