import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isStream, readText } from "./files.ts";
import type { ClientOptions } from "./types.ts";

export type JWTSource = NonNullable<ClientOptions["jwt"]>;

/** A pod's default token is never used, since it also gives access to the Kubernetes API. */
const podTokenFile = "/var/run/secrets/dsv/token";
const maxJWT = 16 << 10;
const gitHubAttempts = 10;

export interface Claims {
  iss?: unknown;
  aud?: unknown;
  exp?: unknown;
}

/** Returns the unverified claims of a signed JWT, and undefined for any other text. */
export function claimsOf(text: string): Claims | undefined {
  if (text.length > maxJWT || !/^[\w-]+\.[\w-]+\.[\w-]+$/.test(text)) {
    return undefined;
  }
  try {
    const parts = text.split(".", 2).map((part) => Buffer.from(part, "base64url").toString());
    return parts.map((part) => JSON.parse(part) as Claims | null)[1] ?? undefined;
  } catch {
    return undefined;
  }
}

/** Returns the first source that the environment offers, in the order of dsvctl. */
export function jwtFromEnv(env: NodeJS.ProcessEnv): JWTSource | undefined {
  const { DSV_JWT: jwt, DSV_JWT_FILE: file, ACTIONS_ID_TOKEN_REQUEST_URL: runner } = env;
  if (jwt) {
    return () => jwt;
  }
  if (file) {
    return jwtFile(resolve(file));
  }
  if (runner) {
    return gitHubActions(
      runner,
      env.ACTIONS_ID_TOKEN_REQUEST_TOKEN ?? "",
      env.DSV_AUDIENCE || "dsv",
    );
  }
  return env.KUBERNETES_SERVICE_HOST && existsSync(podTokenFile)
    ? jwtFile(podTokenFile)
    : undefined;
}

/** Reads a file for each login. While it is half written, the last JWT serves until it expires. */
function jwtFile(path: string): JWTSource {
  let last = "";
  return () => {
    if (last !== "" && isStream(path)) {
      return last;
    }
    const text = readText(path);
    const [header, , signature = ""] = text.split(".");
    const [lastHeader, , lastSignature = ""] = last.split(".");
    const isPartial =
      !claimsOf(text) || (header === lastHeader && signature.length < lastSignature.length);
    if (!(isPartial && Number(claimsOf(last)?.exp) * 1000 > Date.now())) {
      last = text;
    }
    return last;
  };
}

function gitHubActions(runner: string, token: string, audience: string): JWTSource {
  return async (signal) => {
    const url = new URL(runner);
    url.searchParams.set("audience", audience);
    const init = {
      headers: { authorization: `Bearer ${token}` },
      redirect: "manual",
      signal,
    } as const;
    for (let attempt = 1; ; attempt++) {
      const response = await fetch(url, init).catch(() => undefined);
      if (response?.ok) {
        const answer = (await response.json().catch(() => null)) as { value?: string } | null;
        return answer?.value ?? "";
      }
      await response?.body?.cancel();
      const isTransient =
        response === undefined || response.status === 429 || response.status >= 500;
      if (!isTransient || attempt === gitHubAttempts) {
        throw new Error(
          `GitHub gave no ID token (${response ? `HTTP ${response.status}` : "no answer"})`,
        );
      }
      await sleep(Math.min(25 * 2 ** attempt, 1000), undefined, { signal });
    }
  };
}
