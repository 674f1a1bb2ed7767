// What stands in the place of secrets under a protected prefix.

import { div } from "../lib/dom.js";
import { shellWord } from "../lib/text.js";
import { command, emptyState } from "../lib/widgets.js";

/** @param {string} namespace */
export function protectedNotice(namespace) {
  return div(
    "card",
    emptyState(
      "These secrets are protected",
      "No node may see their values, and this console works through a node. " +
        "With an end-to-end context, dsvctl ui shows them, and so does this command.",
      command(`dsvctl secret list -n ${shellWord(namespace || "NAMESPACE")}`),
    ),
  );
}
