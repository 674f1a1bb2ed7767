import { isUtf8 } from "node:buffer";
import { namespaceCall, withBody } from "./call.ts";
import { type Fault, InternalError, NotFoundError, UnprocessableError } from "./errors.ts";
import { escapeKey } from "./names.ts";
import type { Secret } from "./secret.ts";
import type { Session } from "./session.ts";
import type { LoadOptions } from "./types.ts";

/** A template may have 2,000 references. */
const namesPerCheck = 1000;
/** Every node that knows loader variables refuses this one. */
const knownLoader = "LD_PRELOAD";

/**
 * Asks a node which names are loader variables, by a dry run of a template that assigns them. Its
 * first line is always refused, so the node reads no secret, and shows that it has the rule.
 */
async function findLoaders(
  session: Session,
  namespace: string,
  names: string[],
  options: LoadOptions,
): Promise<string[]> {
  const lines = [knownLoader, ...names];
  const dialect = process.platform === "win32" ? undefined : "systemd";
  const call = namespaceCall("POST", namespace, "/env", { dry_run: true, dialect });
  const text = lines.map((name) => `${name}=secret(NAME)\n`).join("");
  try {
    await session.send(withBody(call, { text }), options);
  } catch (error) {
    if (!(error instanceof UnprocessableError) || error.faults?.[0]?.name !== knownLoader) {
      throw error;
    }
    return error.faults.slice(1).map((fault) => fault.name ?? "");
  }
  throw new InternalError("the node is too old to check variables: upgrade it", {
    code: "internal",
  });
}

/** Sets the variables of the process, all or none, and returns the names of those that it has set. */
export async function load(
  session: Session,
  namespace: string,
  secrets: Record<string, Secret>,
  options: LoadOptions,
): Promise<string[]> {
  // Like dsvctl run, this leaves out keys that name no variable, unless they were asked for.
  const isVariable = (key: string) => escapeKey(key) === key;
  const entries = Object.entries(secrets).filter(
    ([key]) => options.keys !== undefined || isVariable(key),
  );
  if (entries.length === 0 && options.keys === undefined) {
    throw new NotFoundError(`there is no secret in ${namespace}: check the namespace`, {
      code: "not_found",
    });
  }
  const faults: Fault[] = [];
  const refuse = (name: string, detail: string) => faults.push({ name, code: "invalid", detail });
  for (const [name, value] of entries) {
    const bytes = value.revealBytes();
    if (!isVariable(name)) {
      refuse(name, "is not a valid variable name");
    } else if (bytes.includes(0) || !isUtf8(bytes)) {
      refuse(name, "is binary, which no variable can hold: name the others in the option keys");
    }
  }
  const unchecked = entries
    .map(([name]) => name)
    .filter((name) => isVariable(name) && !options.allow?.includes(name));
  while (unchecked.length > 0) {
    for (const name of await findLoaders(
      session,
      namespace,
      unchecked.splice(0, namesPerCheck),
      options,
    )) {
      refuse(
        name,
        "can make programs run other code, or leak their token: if you intend this, name it in the option allow",
      );
    }
  }
  if (faults.length > 0) {
    throw new UnprocessableError(`${namespace} was not loaded`, { code: "unprocessable", faults });
  }
  const wanted = entries.filter(([name]) => options.override || !Object.hasOwn(process.env, name));
  for (const [name, value] of wanted) {
    process.env[name] = value.reveal();
  }
  return wanted.map(([name]) => name);
}
