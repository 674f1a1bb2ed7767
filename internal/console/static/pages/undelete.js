// Brings deleted secrets back.

/** @import {Name} from "../lib/types.js" */
import { writeInBatches } from "../lib/secrets.js";
import { may } from "../lib/session.js";
import { plural, showName } from "../lib/text.js";
import { toast } from "../lib/widgets.js";

/** A list does not offer to revive a secret that has expired. @param {Name} name */
export function undeletable({ namespace, key, version, deleted = false, expires, last_change: last }) {
  const hasValue = version > 0 && last?.action !== "destroyed";
  return deleted && !expires && hasValue && may("undelete", namespace, key);
}

/**
 * Calls refresh after a refusal too, since that means that the page is out of date.
 * @param {Name[]} names are of one namespace @param {() => unknown} refresh
 */
export async function undelete(names, refresh) {
  const operations = names.map((name) => ({ op: "undelete", key: name.key, seen: name }));
  try {
    await writeInBatches(names[0].namespace, operations, "Undeleted");
    toast(`Undeleted ${names.length === 1 ? showName(names[0].key) : plural(names.length, "secret")}.`);
  } finally {
    await refresh();
  }
}
