// The page of a tab that is not signed in.

/** @import {Content} from "../lib/dom.js" */
/** @import {Provider} from "../lib/types.js" */
import { div, h } from "../lib/dom.js";
import { field, form, input, submit } from "../lib/forms.js";
import { leaveForProvider } from "../lib/oidc.js";
import { reload } from "../lib/routes.js";
import { session, signInWithToken } from "../lib/session.js";
import { command, muted } from "../lib/widgets.js";
import { relayAdvice } from "./relay-advice.js";

/** @param {Content} reason */
export function signInPage(reason) {
  const { cluster, relay, provider } = session.settings;
  const ways = relay
    ? relayAdvice()
    : [
        provider && providerForm(provider),
        tokenForm(!provider),
        muted("Or open the console from a terminal, signed in:"),
        command("dsvctl ui"),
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

/** @param {Provider} provider */
function providerForm(provider) {
  const binding = input({ placeholder: "sso/developers" });
  return form(
    () => leaveForProvider(provider, binding.value.trim()),
    submit(`Continue with ${new URL(provider.authorization_url).hostname}`),
    h("details", {}, h("summary", {}, "I have several roles"), field("Binding", binding)),
    h("hr"),
  );
}

/** @param {boolean} primary */
function tokenForm(primary) {
  // With the type password, browsers would offer to save the token.
  const token = input({ class: "masked", required: true, autofocus: primary });
  async function signIn() {
    await signInWithToken(token.value.trim());
    reload();
  }
  return form(signIn, field("Token", token), submit("Sign in", primary ? "primary" : ""));
}
