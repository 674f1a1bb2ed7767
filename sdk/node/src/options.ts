// Plain JavaScript has no check of types, and an option that is ignored can be a condition, an
// expiry or a limit of rights. So each call refuses the options that it does not know.
import { InvalidError } from "./errors.ts";

const call = ["signal"] as const;
const read = [...call, "consistency"] as const;
const write = [...call, "idempotencyKey"] as const;
const value = ["ifVersion", "ttlSeconds", "labels"] as const;
const environment = [...read, "inherits", "keys"] as const;
const credentials = ["token", "tokenFile", "jwt", "binding"] as const;

/** The names in each kind of options. */
export const known = {
  client: ["addresses", "ca", "caFile", ...credentials, "timeoutMs", "cacheMs"],
  call,
  read,
  get: [...read, "version", "at"],
  write,
  put: [...write, ...value],
  delete: [...write, "ifVersion"],
  batchPut: ["op", "key", "value", ...value],
  batchDelete: ["op", "key", "ifVersion"],
  list: [...read, "prefix", "labels", "deleted", "pageSize"],
  environment,
  load: [...environment, "override", "allow"],
  watch: [...call, "prefix"],
  watchEnvironment: [...call, "inherits"],
  erase: [...call, "recursive"],
  child: [...call, "ttlSeconds", "verbs"],
} as const;

/** Refuses an option that is not among the names. The compiler checks that they lack none. */
export function checkOptions<Name extends string, Options extends object>(
  options: Options & Record<Exclude<keyof Options, Name>, never>,
  names: readonly Name[],
): void {
  if (Object(options) !== options || Array.isArray(options)) {
    throw new InvalidError(`the options must be an object, which can have ${names.join(", ")}`);
  }
  const unknown = Object.keys(options).find((name) => !names.includes(name as Name));
  if (unknown !== undefined) {
    throw new InvalidError(`there is no option ${unknown}: this call has ${names.join(", ")}`);
  }
}
