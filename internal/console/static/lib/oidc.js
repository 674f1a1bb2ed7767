// Signs in at an OpenID provider: the authorization code flow with PKCE. The nodes verify the ID token.

/** @import {Provider} from "./types.js" */
import { request } from "./api.js";
import { begin } from "./session.js";
import { toBase64 } from "./text.js";

const PENDING = "dsv.pending-login";
const REDIRECT_URI = location.origin + "/ui/";

/** @param {Uint8Array} bytes */
const base64url = (bytes) => toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

/**
 * @param {Provider} provider @param {string} binding ISSUER/BINDING, BINDING or ""
 * @param {boolean} aside uses another tab, which hands its session to this one, so that this page is not unloaded
 */
export async function leaveForProvider(provider, binding, aside) {
  const tab = aside ? window.open() : window;
  if (!tab) throw new Error("The browser has blocked a new tab. Open the console in another tab, and sign in there.");
  const pending = { state: random(), verifier: random(), binding, page: location.hash, aside };
  tab.sessionStorage.setItem(PENDING, JSON.stringify(pending));
  const challenge = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(pending.verifier));
  const parameters = {
    response_type: "code",
    client_id: provider.client_id,
    redirect_uri: REDIRECT_URI,
    scope: ["openid", ...(provider.scopes ?? ["email", "profile"])].join(" "),
    state: pending.state,
    code_challenge: base64url(new Uint8Array(challenge)),
    code_challenge_method: "S256",
  };
  const url = new URL(provider.authorization_url);
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  tab.location.assign(url);
}

/** Completes the sign-in with the provider's answer in the address. @param {Provider} provider */
export async function returnFromProvider(provider) {
  const answer = new URLSearchParams(location.search);
  const pending = JSON.parse(sessionStorage.getItem(PENDING) ?? "null");
  sessionStorage.removeItem(PENDING);
  history.replaceState(null, "", REDIRECT_URI + (pending?.page ?? ""));
  if (!pending || answer.get("state") !== pending.state)
    throw new Error("This sign-in did not begin in this tab. Try again.");
  if (answer.has("error")) throw refusal(Object.fromEntries(answer));

  const jwt = await fetchIDToken(provider, answer.get("code") ?? "", pending.verifier);
  const slash = pending.binding.indexOf("/"); // The node finds the end of an issuer whose name has slashes.
  const issuer = slash < 0 ? undefined : pending.binding.slice(0, slash);
  const binding = pending.binding.slice(slash + 1);
  const { token } = await request("/v1/login", { body: { jwt, issuer, binding }, token: "" });
  await begin(token);
  if (pending.aside) window.close();
}

/** @param {Provider} provider @param {string} code @param {string} verifier @returns {Promise<string>} */
async function fetchIDToken(provider, code, verifier) {
  const body = new URLSearchParams({
    grant_type: "authorization_code",
    client_id: provider.client_id,
    redirect_uri: REDIRECT_URI,
    code,
    code_verifier: verifier,
  });
  let tokens;
  try {
    const response = await fetch(provider.token_url, { method: "POST", body, signal: AbortSignal.timeout(30_000) });
    tokens = await response.json();
  } catch {
    throw new Error(`The provider's token endpoint does not answer, or does not allow the origin ${location.origin}.`);
  }
  if (!tokens.id_token) throw refusal(tokens);
  return tokens.id_token;
}

/** @param {Record<string, string>} answer */
function refusal(answer) {
  return new Error(`The provider refused the sign-in: ${answer.error_description ?? answer.error ?? "no ID token"}`);
}
