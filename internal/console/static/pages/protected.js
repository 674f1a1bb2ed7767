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
      "No node may see their values, and the console works through a node. " +
        "Use dsvctl with an end-to-end token and the cluster's fingerprint.",
      command(`dsvctl secret list -n ${shellWord(namespace || "NAMESPACE")}`),
    ),
  );
}
