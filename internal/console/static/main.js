// Signs in, and shows the page that the address names.

/** @import {Content} from "./lib/dom.js" */
/** @import {Identity, Visit} from "./lib/types.js" */
import { credentials, hasStatus, request } from "./lib/api.js";
import { div, fill, h } from "./lib/dom.js";
import { mayLeaveDialog } from "./lib/forms.js";
import { returnFromProvider } from "./lib/oidc.js";
import { address, currentRoute } from "./lib/routes.js";
import {
  forget,
  joinSession,
  may,
  redeem,
  refreshRights,
  resume,
  session,
  shareSession,
  signOut,
} from "./lib/session.js";
import { showName } from "./lib/text.js";
import { button, failure, link, messageOf, notice, toast } from "./lib/widgets.js";
import { accessReviewPage } from "./pages/access-review.js";
import { accessPage } from "./pages/access.js";
import { auditPage } from "./pages/audit.js";
import { clusterPage } from "./pages/cluster.js";
import { comparePage } from "./pages/compare.js";
import { dropAll, dropUntouched, hasUnsaved, unsavedPages } from "./pages/draft.js";
import { expiringPage } from "./pages/expiring.js";
import { exposedPage } from "./pages/exposed.js";
import { historyPage } from "./pages/history.js";
import { importPage } from "./pages/import.js";
import { secretPage } from "./pages/secret.js";
import { secretsPage } from "./pages/secrets.js";
import { coverPage, signInPage, uncoverPage } from "./pages/sign-in.js";

/** @type {Record<string, {title: string, render: (visit: Visit) => Content, parent?: string}>} */
const PAGES = {
  secrets: { title: "Secrets", render: secretsPage },
  secret: { title: "Secret", render: secretPage, parent: "secrets" },
  history: { title: "History", render: historyPage, parent: "secrets" },
  import: { title: "Import", render: importPage, parent: "secrets" },
  compare: { title: "Compare", render: comparePage },
  expiring: { title: "Expiring", render: expiringPage },
  audit: { title: "Audit", render: auditPage },
  exposed: { title: "After a leak", render: exposedPage, parent: "audit" },
  access: { title: "Access", render: accessPage },
  review: { title: "Access review", render: accessReviewPage, parent: "access" },
  cluster: { title: "Cluster", render: clusterPage },
};

const app = /** @type {HTMLElement} */ (document.getElementById("app"));
let visit = new AbortController();

/** Who has opened the page, with the rights that it shows. Drafts outlast a session, but nobody else gets them. @type {?Identity} */
let author = null;

let isAskingForRights = false;

/** @param {Content} [reason] why the person must sign in */
function show(reason) {
  visit.abort();
  visit = new AbortController();
  dropUntouched();
  if (!session.me) {
    document.title = "Sign in · DSV";
    fill(app, signInPage(reason));
    return;
  }
  author = session.me;
  const route = currentRoute();
  const home = may("observe") && !may("list") && !may("read") ? "cluster" : "secrets";
  const lostItsName = route.partial && route.page === "secret";
  const name = Object.hasOwn(PAGES, route.page) && !lostItsName ? route.page : home;
  const page = PAGES[name];
  const main = h("main", { class: "stack", tabindex: -1 }, page.render({ query: route.query, signal: visit.signal }));
  if (route.partial) toast("What you had typed into this page was not kept.", "warn");
  const elsewhere = unsavedPages().filter(
    (other) => other.page !== name || other.namespace !== (route.query.namespace ?? ""),
  );
  main.prepend(...elsewhere.map(reminder));
  document.title = [page.title, session.settings.cluster, "DSV"].filter(Boolean).join(" · ");
  fill(app, topBar(page.parent ?? name), main);
  main.focus();
  scrollTo(0, 0);
}

/** @param {{page: string, namespace: string}} place */
function reminder({ page, namespace }) {
  const what = page === "import" ? "an unsaved " : "unsaved changes in ";
  return notice(
    "warn",
    "You have ",
    what,
    link(page === "import" ? "import" : showName(namespace), page, { namespace }),
    ".",
  );
}

/** Shows the page afresh if the caller's rights have changed, unless a dialog is open. */
async function followRights() {
  const rightsOf = (/** @type {?Identity} */ me) => JSON.stringify([me?.rights, me?.protected]);
  if (isAskingForRights) return;
  isAskingForRights = true;
  await refreshRights().catch(() => {}); // The page's own requests report a failure.
  isAskingForRights = false;
  if (session.me && rightsOf(session.me) !== rightsOf(author) && !document.querySelector("dialog[open]")) show();
}

/** @param {Content} reason */
function askToSignIn(reason) {
  forget();
  if (!author) return show(reason);
  const kept = hasUnsaved() && notice("good", "Your unsaved changes stay while this tab is open.");
  coverPage(signInPage([reason, kept], true));
}

/** Goes on where the same person has left off. A new token of the same name is theirs too. */
function admit() {
  const { me } = session;
  if (author && me && me.name === author.name && me.issuer === author.issuer) {
    uncoverPage();
    followRights();
  } else if (author && hasUnsaved()) {
    const question = `${author.name} has unsaved changes in this tab. If you go on as ${me?.name}, they are lost.`;
    const back = button(`Sign in as ${author.name}`, () => askToSignIn(null), "primary");
    const choices = div("actions end", button("Discard them and go on", startOver, "danger"), back);
    coverPage(h("main", { class: "sign-in stack" }, h("h1", {}, "Unsaved changes"), div("card", question, choices)));
  } else {
    startOver();
  }
}

/** Drops all that the last person has typed or begun. */
function startOver() {
  credentials.person.abort();
  credentials.person = new AbortController();
  author = null;
  dropAll();
  show();
  uncoverPage();
}

/** @param {string} current */
function topBar(current) {
  const tabs = Object.entries(PAGES)
    .filter(([, page]) => !page.parent)
    .map(([name, page]) => h("a", { href: address(name), "aria-current": name === current && "page" }, page.title));
  const { cluster } = session.settings;
  return h(
    "header",
    { class: "top" },
    div(
      "brand",
      h("img", { src: "logo.svg", alt: "" }),
      "DSV",
      cluster && h("span", { class: "badge plain", title: cluster }, cluster),
      session.settings.end_to_end && h("span", { class: "badge plain" }, "end-to-end"),
    ),
    h("nav", { "aria-label": "Pages" }, tabs),
    div("account", link(session.me?.name, "access"), button("Sign out", leave, "small")),
  );
}

function leave() {
  if (hasUnsaved() && !confirm("Sign out, and discard your unsaved changes?")) return;
  signOut().then(
    () => toast("Signed out."),
    (error) => {
      if (!hasStatus(error, 401)) toast("This tab has forgotten its token, but could not revoke it.", "bad");
    },
  );
  startOver();
}

/** @param {string} before is the address to show in place of a link with a ticket */
async function start(before) {
  const { ticket } = currentRoute().query;
  if (ticket) history.replaceState(null, "", before);
  try {
    session.settings = await request("settings.json", { token: "" });
    const { relay, provider } = session.settings;
    if (relay && ticket) await redeem(ticket);
    else if (provider && new URLSearchParams(location.search).has("state")) await returnFromProvider(provider);
    else await resume();
    if (session.me) return;
    askToSignIn(null);
    joinSession();
  } catch (error) {
    if (session.me) toast(messageOf(error), "bad");
    else if (author) askToSignIn(failure(error));
    else show(failure(error));
  }
}

/** @param {KeyboardEvent} event */
function focusSearch(event) {
  const typing = event.target instanceof Element && event.target.closest("input, textarea, select, dialog");
  const search = [...document.querySelectorAll("input")].findLast((input) => input.type === "search");
  if (event.key !== "/" || typing || !search) return;
  event.preventDefault();
  search.focus();
}

/** @param {HashChangeEvent} event */
function navigate(event) {
  const before = event.oldURL || location.href;
  if (currentRoute().query.ticket) {
    start(before);
  } else if (credentials.renewal || !mayLeaveDialog()) {
    history.pushState(null, "", before);
  } else {
    show();
    if (session.me) followRights();
  }
}

/** @param {BeforeUnloadEvent} event */
function guardUnsaved(event) {
  if (hasUnsaved()) event.preventDefault();
}

credentials.onRefused = () => {
  askToSignIn(notice("warn", "Your session has ended. Sign in again."));
};
credentials.onDenied = followRights;
session.onSignIn = admit;
addEventListener("hashchange", navigate);
addEventListener("beforeunload", guardUnsaved);
addEventListener("keydown", focusSearch);
shareSession();
start(location.pathname);
