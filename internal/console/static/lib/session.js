// Knows who is signed in. Only a short-lived token is kept across a reload, in the storage of this tab.
// A new tab gets that token from the open ones, so nothing has to outlast them.

/** @import {Identity, Settings} from "./types.js" */
import { credentials, hasStatus, request } from "./api.js";
import { showName } from "./text.js";

const STORED = "dsv.session";

/** It reaches the tabs of the same origin in the same profile of the browser. */
const otherTabs = new BroadcastChannel(STORED);

/** @type {{settings: Settings, me: ?Identity, onSignIn: () => void}} */
export const session = { settings: {}, me: null, onSignIn: () => {} };

/**
 * Reports whether the caller has a verb on a secret, on some secret of a namespace, or without one anywhere. This only
 * decides what the pages offer: the nodes authorize each request.
 * @param {string} verb @param {string} [namespace] @param {string} [key]
 */
export function may(verb, namespace, key) {
  if (lacksGateway(verb)) return false;
  if (verb !== "audit" && namespace && isProtected(namespace)) return false;
  const matches = (/** @type {string} */ pattern) => new RegExp(pattern).test(`${namespace}:${key ?? ""}`);
  const rights = session.me?.rights.filter((right) => right.verbs.includes(verb)) ?? [];
  return rights.some(({ only, except = [] }) => namespace === undefined || (matches(only) && !except.some(matches)));
}

/** Reports whether only a gateway serves a verb, while this console uses none. @param {string} verb */
export const lacksGateway = (verb) => Boolean(session.settings.end_to_end) && ["audit", "observe"].includes(verb);

/** Reports whether protection keeps this console from a namespace, or with "" from all. @param {string} namespace */
export function isProtected(namespace) {
  if (session.settings.end_to_end) return false;
  return session.me?.protected?.some((prefix) => !prefix || `${namespace}/`.startsWith(`${prefix}/`)) ?? false;
}

/** Throws before a value of a protected namespace can reach a node. @param {string} namespace */
export function refuseProtected(namespace) {
  if (isProtected(namespace))
    throw new Error(`${showName(namespace)} is protected: no node may see its values. Nothing was sent. Use dsvctl.`);
}

/** Returns who has a token, or the session, with the rights as the nodes' own code describes them. @param {string} [token] @returns {Promise<Identity>} */
async function identify(token) {
  const [me, { rights }] = await Promise.all([
    request("/v1/whoami", { token }),
    request("/ui/ask/rights", { token, body: {} }),
  ]);
  return { ...me, rights };
}

/** Asks for the caller's rights again, since they can change during a session. */
export async function refreshRights() {
  session.me = await identify();
}

/** @param {string} token @param {Identity} me */
function use(token, me) {
  credentials.token = token;
  session.me = me;
  session.onSignIn();
}

/** Signs in with a token that was made for the console, also in the tabs that wait for one. @param {string} token */
export async function begin(token) {
  sessionStorage.setItem(STORED, token);
  use(token, await identify(token));
  otherTabs.postMessage({ offered: token });
}

/** Signs in again after a reload. */
export async function resume() {
  const token = sessionStorage.getItem(STORED);
  try {
    if (token) use(token, await identify(token));
  } catch (error) {
    if (!hasStatus(error, 401)) throw error;
    forget();
  }
}

/** Hands the stored token to each tab that asks, takes one while there is none, and follows a tab that signs out. */
export function shareSession() {
  otherTabs.addEventListener("message", ({ data }) => {
    if (data.offered && !session.me) consider(data.offered);
    const token = sessionStorage.getItem(STORED);
    if (!token || !session.me) return;
    if (data.wanted) otherTabs.postMessage({ offered: token });
    if (data.ended === token) credentials.onRefused();
  });
}

/** Takes the token of another tab if it is the first that works. @param {string} token */
async function consider(token) {
  const me = await identify(token).catch(() => null);
  if (!me || session.me) return;
  sessionStorage.setItem(STORED, token);
  use(token, me);
}

/** Asks the open tabs for their session. */
export const joinSession = () => otherTabs.postMessage({ wanted: true });

/** Signs in with the ticket of a link from dsvctl ui. @param {string} ticket */
export async function redeem(ticket) {
  const { token } = await request("/session", { method: "POST", token: ticket });
  await begin(token);
}

/** Signs in with a child of a pasted token, so that the token itself is never stored. @param {string} token */
export async function signInWithToken(token) {
  if (token.includes("admin."))
    throw new Error("This is an admin token, which only signs changes. It was not sent. Use an everyday token.");
  if (token.startsWith("e2e."))
    throw new Error("This is an end-to-end token, which no node may see. It was not sent. Use it with dsvctl.");
  if (!/^dsv[\x21-\x7e]+$/.test(token))
    throw new Error("This is not a token. A token is one word that begins with dsv.");
  let child;
  try {
    child = await request("/v1/token/children", { method: "POST", token });
  } catch (error) {
    if (hasStatus(error, 401)) throw new Error("This token is wrong, has expired or was revoked.");
    forget();
    return use(token, await identify(token)); // Not every cluster and token can have children. This sign-in ends with a reload.
  }
  await begin(child.token);
}

export function forget() {
  sessionStorage.removeItem(STORED);
  credentials.token = "";
  session.me = null;
}

/** Forgets the token at once in all tabs, and then revokes it if it was made for the console. */
export async function signOut() {
  const token = sessionStorage.getItem(STORED);
  forget();
  if (!token) return;
  otherTabs.postMessage({ ended: token });
  if (session.settings.relay) await request("/session", { method: "DELETE", token });
  else await request("/v1/token/revoke", { method: "POST", token });
}
