// Signs in, and shows the page that the address names.

/** @import {Content} from "./lib/dom.js" */
/** @import {Visit} from "./lib/types.js" */
import { credentials, hasStatus, request } from "./lib/api.js";
import { div, fill, h } from "./lib/dom.js";
import { hasEditedDialog, mayLeaveDialog } from "./lib/forms.js";
import { returnFromProvider } from "./lib/oidc.js";
import { address, currentRoute } from "./lib/routes.js";
import { forget, joinSession, may, redeem, resume, session, shareSession, signOut } from "./lib/session.js";
import { showName } from "./lib/text.js";
import { button, failure, link, notice, toast } from "./lib/widgets.js";
import { accessPage } from "./pages/access.js";
import { auditPage } from "./pages/audit.js";
import { clusterPage } from "./pages/cluster.js";
import { comparePage } from "./pages/compare.js";
import { drafts, dropUntouched, unsavedNamespaces } from "./pages/draft.js";
import { expiringPage } from "./pages/expiring.js";
import { exposedPage } from "./pages/exposed.js";
import { historyPage } from "./pages/history.js";
import { importPage } from "./pages/import.js";
import { secretPage } from "./pages/secret.js";
import { secretsPage } from "./pages/secrets.js";
import { signInPage } from "./pages/sign-in.js";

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
  cluster: { title: "Cluster", render: clusterPage },
};

const app = /** @type {HTMLElement} */ (document.getElementById("app"));
let visit = new AbortController();

/** The caller who made the drafts. They outlast a session, but nobody else gets them. */
let author = "";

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
  if (session.me.caller !== author) drafts.clear();
  author = session.me.caller;
  const route = currentRoute();
  const home = may("observe") && !may("list") && !may("read") ? "cluster" : "secrets";
  const lostItsName = route.partial && route.page === "secret";
  const name = Object.hasOwn(PAGES, route.page) && !lostItsName ? route.page : home;
  const page = PAGES[name];
  const main = h("main", { class: "stack", tabindex: -1 }, page.render({ query: route.query, signal: visit.signal }));
  const listed = name === "secrets" ? route.query.namespace : "";
  if (route.partial) toast("What you had typed into this page was not kept.", "warn");
  main.prepend(
    ...unsavedNamespaces()
      .filter((namespace) => namespace !== listed)
      .map(reminder),
  );
  document.title = [page.title, session.settings.cluster, "DSV"].filter(Boolean).join(" · ");
  fill(app, topBar(page.parent ?? name), main);
  main.focus();
  scrollTo(0, 0);
}

/** @param {string} namespace */
function reminder(namespace) {
  return notice("warn", "You have unsaved changes in ", link(showName(namespace), "secrets", { namespace }), ".");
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
  if (unsavedNamespaces().length > 0 && !confirm("Sign out, and discard your unsaved changes?")) return;
  drafts.clear();
  signOut().then(
    () => toast("Signed out."),
    (error) => {
      if (!hasStatus(error, 401)) toast("This tab has forgotten its token, but could not revoke it.", "bad");
    },
  );
  show();
}

async function start() {
  const { ticket } = currentRoute().query;
  if (ticket) history.replaceState(null, "", location.pathname);
  try {
    session.settings = await request("settings.json");
    const { relay, provider } = session.settings;
    if (relay && ticket) await redeem(ticket);
    else if (provider && new URLSearchParams(location.search).has("state")) await returnFromProvider(provider);
    else await resume();
    show();
    if (!session.me) joinSession(show, visit.signal);
  } catch (error) {
    show(failure(error));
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
  if (!mayLeaveDialog()) history.pushState(null, "", event.oldURL || location.href);
  else if (currentRoute().query.ticket) start();
  else show();
}

/** @param {BeforeUnloadEvent} event */
function guardUnsaved(event) {
  if (unsavedNamespaces().length > 0 || hasEditedDialog()) event.preventDefault();
}

credentials.onRefused = () => {
  forget();
  const kept = unsavedNamespaces().length > 0 && " Your unsaved changes stay until this tab loads another page.";
  show(notice("warn", "Your session has ended. Sign in again.", kept));
};
addEventListener("hashchange", navigate);
addEventListener("beforeunload", guardUnsaved);
addEventListener("keydown", focusSearch);
shareSession();
start();
