// The page of a tab that is not signed in, which covers the open page when a session ends.

/** @import {Content} from "../lib/dom.js" */
/** @import {Provider} from "../lib/types.js" */
import { credentials } from "../lib/api.js";
import { div, fill, h } from "../lib/dom.js";
import { field, form, input, submit } from "../lib/forms.js";
import { leaveForProvider } from "../lib/oidc.js";
import { session, signInWithToken } from "../lib/session.js";
import { command, muted } from "../lib/widgets.js";
import { relayAdvice } from "./relay-advice.js";

const cover = h("dialog", { class: "cover", "aria-label": "Sign in", closedby: "none" });
cover.onclose = () => credentials.renewal && !cover.open && cover.showModal(); // Some browsers ignore closedby.

/** Hides the open page without changing it, and holds its requests back. @param {Content} content */
export function coverPage(content) {
  credentials.renewal ??= Promise.withResolvers();
  fill(cover, content);
  if (cover.open) return;
  document.body.append(cover);
  cover.showModal();
}

export function uncoverPage() {
  credentials.renewal?.resolve();
  credentials.renewal = undefined;
  cover.classList.remove("cover"); // The focus returns only to what is visible.
  cover.close();
  cover.remove();
  cover.classList.add("cover");
  fill(cover);
}

/** @param {Content} reason @param {boolean} covers says that a page waits behind it */
export function signInPage(reason, covers = false) {
  const { cluster, relay, provider } = session.settings;
  const ways = relay
    ? relayAdvice()
    : [
        provider && providerForm(provider, covers),
        tokenForm(!provider),
        !covers && [muted("Or open the console from a terminal, signed in:"), command("dsvctl ui")],
      ];
  return h(
    "main",
    { class: "sign-in stack" },
    h("img", { src: "logo.svg", alt: "" }),
    h("h1", {}, "Sign in to DSV"),
    cluster && muted("Cluster ", cluster),
    div("card", reason, ways),
  );
}

/** @param {Provider} provider @param {boolean} covers */
function providerForm(provider, covers) {
  const binding = input({ placeholder: "sso/developers" });
  return form(
    () => leaveForProvider(provider, binding.value.trim(), covers),
    submit(`Continue with ${new URL(provider.authorization_url).hostname}`),
    h("details", {}, h("summary", {}, "I have several roles"), field("Binding", binding)),
    h("hr"),
  );
}

/** @param {boolean} primary */
function tokenForm(primary) {
  // With the type password, browsers would offer to save the token.
  const token = input({ class: "masked", required: true, autofocus: primary });
  const signIn = () => signInWithToken(token.value.trim());
  return form(signIn, field("Token", token), submit("Sign in", primary ? "primary" : ""));
}
