// Sends requests to the API.

/** @typedef {Record<string, string | string[] | number | boolean | undefined>} Query */
/**
 * @typedef {{method?: string, query?: Query, body?: object, token?: string, idempotencyKey?: string,
 *   signal?: AbortSignal, timeoutMs?: number}} Options
 */

/** The token of all requests, and what happens when it is refused. */
export const credentials = {
  token: "",
  /** It is pending while the person is asked to sign in again. @type {PromiseWithResolvers<void> | undefined} */
  renewal: undefined,
  /** It ends when the person signs out, or another one signs in. */
  person: new AbortController(),
  onRefused: () => {},
  onDenied: () => {},
};

/** An error of the API. Its status is 0 if nothing has answered. */
export class Problem extends Error {
  /**
   * @param {number} status
   * @param {{code?: string, detail?: string, index?: number, field?: string, gone?: string, moved_to?: string,
   *   faults?: {name?: string, code: string, detail: string}[]}} problem
   */
  constructor(status, { code = "", detail = `The server answered with status ${status}.`, index = 0, ...more }) {
    super(detail.charAt(0).toUpperCase() + detail.slice(1));
    this.status = status;
    this.code = code;
    this.index = index;
    this.field = more.field;
    this.gone = more.gone;
    this.movedTo = more.moved_to;
    this.faults = more.faults ?? [];
  }
}

/** @param {unknown} error @param {...number} statuses @returns {error is Problem} */
export const hasStatus = (error, ...statuses) => error instanceof Problem && statuses.includes(error.status);

/** Returns "?a=b", without the parameters that are empty, 0 or false. A list repeats its name. @param {Query} query */
export function queryString(query) {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value ? [value].flat().map((item) => [name, String(item)]) : [],
  );
  return pairs.length > 0 ? "?" + new URLSearchParams(pairs) : "";
}

/**
 * Returns the JSON of the answer with its position in the log, or throws a Problem. If the session has ended, a request
 * without a token of its own waits until the same person has signed in again, and is then repeated.
 * @param {string} path @param {Options} options
 */
export async function request(path, options = {}) {
  if (options.token !== undefined) return send(path, options, options.token);
  const { signal: person } = credentials.person;
  async function whileSignedIn() {
    await credentials.renewal?.promise;
    person.throwIfAborted();
  }
  await whileSignedIn();
  for (;;) {
    const { token } = credentials;
    try {
      return await send(path, options, token);
    } catch (error) {
      if (hasStatus(error, 403)) credentials.onDenied();
      if (!hasStatus(error, 401) || !token) throw error;
      if (token === credentials.token) credentials.onRefused();
    } finally {
      await whileSignedIn(); // No page may go on behind the sign-in.
    }
  }
}

/** @param {string} path @param {Options} options @param {string} token */
async function send(path, options, token) {
  const { body, method = body ? "POST" : "GET", query = {}, signal } = options;
  const headers = new Headers({ Accept: "application/json" });
  if (token) headers.set("Authorization", "Bearer " + token);
  if (body && !(body instanceof Blob)) headers.set("Content-Type", "application/json");
  if (options.idempotencyKey) headers.set("Idempotency-Key", options.idempotencyKey);
  if (path.startsWith("/v1/ns/-/")) headers.set("X-DSV-Namespace", "-"); // In a path, "-" stands for this header.
  const timeout = AbortSignal.timeout(options.timeoutMs ?? 60_000);

  let response, answer;
  try {
    response = await fetch(path + queryString(query), {
      method,
      headers,
      body: body instanceof Blob ? body : JSON.stringify(body),
      cache: "no-store",
      redirect: "error",
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
    });
    if (response.status === 204) return null;
    answer = await response.json();
  } catch {
    signal?.throwIfAborted();
    throw new Problem(0, { detail: `No answer from DSV at ${location.host}.` });
  }
  const position = response.headers.get("DSV-Position");
  if (response.ok) return position ? { ...answer, position } : answer;
  if (answer?.code === "path_decoded") throw new Problem(500, answer); // Pages take a 404 for an absent secret.
  throw new Problem(response.status, answer);
}

/** Yields each page of a list. @param {string} path @param {Query} query @param {AbortSignal} [signal] */
export async function* pages(path, query, signal) {
  let after = query.after;
  do {
    const page = await request(path, { query: { ...query, after }, signal });
    yield page;
    after = page.next;
  } while (after);
}
