/// <reference lib="esnext.disposable" preserve="true" />
export { Client } from "./client.ts";
export * from "./errors.ts";
export { Secret } from "./secret.ts";
export type * from "./types.ts";
