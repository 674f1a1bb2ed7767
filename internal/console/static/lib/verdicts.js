// Asks the program that serves the pages for verdicts, which it reaches with the code of dsvctl.

import { request } from "./api.js";
import { showName, someOf } from "./text.js";

/** A node may search a large audit log for five minutes. */
const PATIENCE_MS = 310_000;

/** @param {string} question @param {object} body @param {AbortSignal} [signal] */
export const ask = (question, body, signal) => request(`/ui/ask/${question}`, { body, signal, timeoutMs: PATIENCE_MS });

/**
 * Returns a sentence for each thing that an answer about a namespace omits without an error. With below, that includes
 * the namespaces below it, and "" stands for all.
 * @param {string[]} verbs @param {{namespace?: string, below?: boolean}} place @param {AbortSignal} signal
 */
export async function leftOut(verbs, { namespace = "", below = false }, signal) {
  /** @type {{partial: boolean, protected?: string[]}} */
  const omitted = await ask("left-out", { verbs, namespace, below }, signal);
  const where = namespace && ` of ${showName(namespace)}`;
  const prefixes = omitted.protected?.map((prefix) => showName(prefix) || "all namespaces");
  const sentences = [];
  if (omitted.partial) sentences.push(`You may not ${verbs[0]} all secrets${where}. The others are left out.`);
  if (prefixes) sentences.push(`The protected secrets of ${someOf(prefixes)} are left out.`);
  return sentences;
}
