// Brings deleted secrets back.

/** @import {Name} from "../lib/types.js" */
import { may } from "../lib/session.js";
import { plural, showName } from "../lib/text.js";
import { Change } from "./change.js";
import { review } from "./review.js";

/** A list does not offer to revive a secret that has expired. @param {Name} name */
export function undeletable({ namespace, key, version, deleted = false, expires, last_change: last }) {
  const hasValue = version > 0 && last?.action !== "destroyed";
  return deleted && !expires && hasValue && may("undelete", namespace, key);
}

/** @param {Name[]} names are of one namespace @param {() => unknown} done */
export function undelete(names, done) {
  const changes = names.map((name) => new Change(name, name, { op: "undelete" }));
  /** @param {number} count */
  const success = (count) => `Undeleted ${names.length === 1 ? showName(names[0].key) : plural(count, "secret")}.`;
  return review(changes, { confirmed: true, action: "Undelete", success, done, shrunk: done });
}
