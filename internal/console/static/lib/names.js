// Decides which typed names may go into an address. Any other text may be a value that was pasted by mistake.

/** @import {Path} from "./types.js" */
import { request } from "./api.js";
import { conceal } from "./routes.js";
import { findName } from "./secrets.js";
import { may } from "./session.js";
import { ask } from "./verdicts.js";

/** Returns a namespace if secrets are known to be in or below it, and conceals it otherwise. @param {string} namespace */
export async function addressableNamespace(namespace) {
  const query = { below: namespace, limit: 1, deleted: true };
  const list = namespace && may("list") && (await request("/v1/ns", { query }).catch(() => null));
  return list?.namespaces?.length > 0 ? namespace : conceal(namespace);
}

/** Is addressableNamespace for a namespace with a key, which may be empty. @param {Path} path */
export async function addressablePath(path) {
  const { namespace, key } = path;
  const exists = key && may("list", namespace, key) && (await findName(path).catch(() => null));
  return exists ? path : { namespace: await addressableNamespace(namespace), key: conceal(key) };
}

/** Returns the caller that a text names if the audit log knows it, and conceals it otherwise. @param {string} text */
export async function addressableCaller(text) {
  const caller = readCaller(text);
  const isKnown = caller && (await ask("is-caller", { caller })).known;
  return isKnown ? caller : conceal(caller);
}

/** Returns a name as it is, and "token:ID" for the id or the text of a token, which is never sent. @param {string} text */
export function readCaller(text) {
  const given = text.trim();
  const id = /^[0-9a-f]{16}$|(?<=dsv\.)[0-9a-f]{16}\b/.exec(given);
  if (id) return `token:${id[0]}`;
  if (/dsv\.p\.|eyJ[\w-]+\.eyJ/.test(given))
    throw new Error("This is a JWT, a child token or a login token, so it was not sent. Give the caller's name or id.");
  return given;
}
