// How a tab of dsvctl ui signs in again.

import { request } from "../lib/api.js";
import { command, deferred, muted } from "../lib/widgets.js";

export function relayAdvice() {
  return deferred(async () => {
    const state = await request("/session", { token: "" }).catch(() => null);
    const restart = [
      muted("Then paste its link into this tab, to keep what you have not saved."),
      command(`dsvctl ui --no-browser --port ${location.port}`),
    ];
    if (!state) return [muted("dsvctl ui has ended. Start it again."), restart];
    if (!state.refused) return muted("For a new link, press Enter in the terminal where dsvctl ui runs.");
    return [
      muted("The token of dsvctl ui has expired or was revoked. End it with Ctrl-C, and start it with one that works."),
      restart,
    ];
  });
}
