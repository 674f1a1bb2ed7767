// One secret: its value, its versions, its holders and its readers.

/** @import {Problem} from "../lib/api.js" */
/** @import {Content} from "../lib/dom.js" */
/** @import {AuditUse, History, Name, Path, Version, Visit} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
import { hasStatus, request } from "../lib/api.js";
import { div, fill, h } from "../lib/dom.js";
import { isRotated, ownExpiry } from "../lib/effects.js";
import { dialogActions, field, input, openDialog } from "../lib/forms.js";
import { effectOf } from "../lib/layers.js";
import { reload } from "../lib/routes.js";
import { activity, findName, read, secretURL } from "../lib/secrets.js";
import { isProtected, may } from "../lib/session.js";
import { daysUntil, number, readPath, shellWord, showAlone, showName } from "../lib/text.js";
import {
  button,
  card,
  command,
  deferred,
  emptyState,
  expiry,
  facts,
  heading,
  labelList,
  link,
  muted,
  needs,
  notice,
  table,
  when,
} from "../lib/widgets.js";
import { callerOf, coverageNotice } from "./audit.js";
import { readersBehind } from "./behind.js";
import { Change } from "./change.js";
import { openCreator, openEditor } from "./editor.js";
import { protectedNotice } from "./protected.js";
import { machine } from "./quorum.js";
import { review } from "./review.js";
import { rightsCards } from "./rights.js";
import { timeline } from "./timeline.js";
import { undelete } from "./undelete.js";
import { valueViewer } from "./value.js";

const READER_DAYS = 30;

/** @type {Record<string, Tone>} */
const SHARD_TONES = { good: "good", missing: "warn", damaged: "bad", silent: "bad" };

/** @param {Visit} visit */
export function secretPage({ query: { namespace = "", key = "" }, signal }) {
  const path = { namespace, key };
  const parent = ["in ", link(showName(namespace), "secrets", { namespace })];
  if (isProtected(namespace)) return [heading(showName(key), parent), protectedNotice(namespace)];
  return deferred(async () => {
    const { name, history, absence } = await describe(path, signal);
    if (!name) {
      const create = may("create", namespace, key) && button("Create it", () => openCreator(namespace, key), "primary");
      const absent = emptyState("No such secret", absenceText(absence), create);
      return [heading(showName(key), parent), deferred(() => inheritance(path, signal)), div("card", absent)];
    }
    return [
      heading(showName(key), parent, actions(name, signal)),
      div("columns", card("Value", currentValue(name, signal)), card("Details", details(name))),
      card(
        "Versions",
        history ? timeline(history, (version) => versionActions(name, version, signal)) : needs("history"),
      ),
      may("audit", namespace, key) && card("Who is behind", followingReads(readersBehind, path, signal)),
      div(
        "columns",
        card("Shards", history ? deferred(() => holders(path, signal)) : needs("history")),
        card("Readers", may("audit", namespace, key) ? followingReads(readers, path, signal) : needs("audit")),
      ),
      rightsCards(path, signal),
    ];
  });
}

/** @param {Problem} [absence] */
function absenceText(absence) {
  if (!absence?.gone) return "It was never stored, or was purged.";
  return absence.movedTo ? `It was moved to ${showName(absence.movedTo)}.` : `It was ${absence.gone}.`;
}

/** Names the layer that gives an environment the value which it lacks itself. @param {Path} path @param {AbortSignal} signal */
async function inheritance({ namespace, key }, signal) {
  const layer = (await effectOf(namespace, "put", [key], signal)).override(key)?.layer;
  const source = layer && link(showName(layer), "secret", { namespace: layer, key });
  return source && notice("warn", "This environment has no value of its own, and takes that of ", source, ".");
}

/**
 * Finds out what the caller may know without reading the value. The version is 0 if that is nothing.
 * @param {Path} path @param {AbortSignal} signal @returns {Promise<{name?: Name, history?: History, absence?: Problem}>}
 */
async function describe(path, signal) {
  if (!may("history", path.namespace, path.key)) {
    return { name: may("list", path.namespace, path.key) ? await findName(path) : { ...path, version: 0 } };
  }
  /** @type {Problem | undefined} */
  let absence;
  const ask = (/** @type {string} */ part) =>
    request(secretURL(path) + part, { signal }).catch((error) => {
      if (!hasStatus(error, 404)) throw error;
      absence = error;
    });
  const [history, metadata] = await Promise.all([ask("/versions"), ask("/metadata")]);
  const last = history?.versions?.at(-1);
  if (!last) return { absence };
  return {
    history,
    name: {
      ...path,
      version: last.version,
      expires: last.expires,
      due: metadata?.due,
      deleted: last.state !== "current",
      labels: metadata?.labels,
      position: history.position,
    },
  };
}

/** @param {Name} name @param {AbortSignal} signal */
function currentValue(name, signal) {
  const expired = name.expires && daysUntil(name.expires) <= 0;
  if (name.deleted)
    return deferred(async () => {
      const layer = (await effectOf(name.namespace, "put", [name.key], signal)).override(name.key)?.layer;
      return notice(
        "warn",
        `This secret ${expired ? "has expired" : "is deleted"}. `,
        layer ? `Its environment takes the value of ${showName(layer)}. ` : "Programs that ask for it get an error. ",
        "A version can still be read by its number or time, unless that version is deleted too.",
      );
    });
  return may("read", name.namespace, name.key) ? valueViewer(name, 0, signal).element : needs("read");
}

/** @param {Name} name */
function details({ namespace, key, version, expires, due, labels: { note, ...labels } = {} }) {
  const labeled = Object.keys(labels).length > 0;
  return [
    note && h("p", {}, note),
    version > 0 &&
      facts([
        ["Version", version],
        ["Expires", expiry(expires)],
        ["Due", due ? expiry(due) : muted("no date")],
        ["Labels", labeled ? labelList(labels) : muted("none")],
      ]),
    command(`dsvctl secret get ${namespace.startsWith("-") ? "-- " : ""}${shellWord(`${namespace}:${key}`)}`),
  ];
}

/** @param {Name} name @param {AbortSignal} signal */
function actions(name, signal) {
  const { namespace, key, version } = name;
  if (name.deleted) {
    return [
      may("create", namespace, key) && button("New value", () => openCreator(namespace, key)),
      may("undelete", namespace, key) && button("Undelete", () => undelete([name], reload), "primary"),
    ];
  }
  const versionKnown = version > 0 || may("read", namespace, key);
  return [
    may("destroy", namespace, key) && button("Rename…", () => showRename(name)),
    may("delete", namespace, key) && button("Delete", () => confirmDelete(name), "danger"),
    may("update", namespace, key) && versionKnown && button("Edit", () => openEditor(name, signal), "primary"),
  ];
}

/** @param {Path} path */
function showRename({ namespace, key }) {
  const box = input({ placeholder: "NEW_KEY", oninput: show });
  const line = div("stack");
  function show() {
    const to = readPath(showAlone(namespace), box.value || box.placeholder);
    const paths = [{ namespace, key }, to].map((path) => shellWord(`${path.namespace}:${path.key}`));
    fill(line, command(`dsvctl secret move ${namespace.startsWith("-") ? "-- " : ""}${paths.join(" ")}`));
  }
  show();
  openDialog(
    `Rename ${showName(key)}`,
    field("New key", box),
    muted("Run this in a terminal. It checks who would gain access, and takes every version along."),
    line,
    dialogActions("Close"),
  );
}

/** @param {Name} name */
function confirmDelete(name) {
  const remark = muted("To hide a value, use Delete version under Versions.");
  const words = { title: `Delete ${showName(name.key)}?`, action: "Delete", success: () => "Deleted.", remark };
  return review([new Change(name, name, { op: "delete" })], { ...words, done: reload });
}

/** @param {Name} name @param {Version} version @param {AbortSignal} signal */
function versionActions(name, { version, state, deleted_at: deleted }, signal) {
  function undeleteVersion() {
    const change = new Change(name, name, { op: "undelete_versions", versions: [version] });
    return review([change], { confirmed: true, success: () => `Undeleted version ${version}.`, done: reload, signal });
  }
  function deleteVersion() {
    const change = new Change(name, name, { op: "delete_versions", versions: [version] });
    const words = { title: `Delete version ${version}?`, action: "Delete version" };
    return review([change], { ...words, success: () => `Deleted version ${version}.`, done: reload, signal });
  }
  if (deleted) return may("undelete", name.namespace, name.key) && button("Undelete version", undeleteVersion, "small");
  const remover = may("delete", name.namespace, name.key) && button("Delete version", deleteVersion, "small");
  if (!may("read", name.namespace, name.key)) return remover;
  async function view() {
    const viewer = valueViewer(name, version, signal);
    await viewer.reveal();
    signal.throwIfAborted();
    openDialog(`Version ${version}`, viewer.element, dialogActions("Close"));
  }
  const restorable = state !== "current" && may(name.deleted ? "create" : "update", name.namespace, name.key);
  return [
    restorable && button("Roll back", () => confirmRollback(name, version, signal), "small"),
    button("View", view, "small"),
    remover,
  ];
}

/** @param {Path} path @param {number} version */
function refuseRollback({ namespace, key }, version) {
  const name = (namespace.startsWith("-") ? "-- " : "") + shellWord(`${namespace}:${key}`);
  openDialog(
    "Roll back with dsvctl",
    h("p", {}, `Rotation may have invalidated the password of version ${version}. This command checks that first:`),
    command(`dsvctl secret rollback --version ${version} ${name}`),
    dialogActions("Close"),
  );
}

/** @param {Name} name @param {number} version @param {AbortSignal} signal */
async function confirmRollback(name, version, signal) {
  if (isRotated(name)) return refuseRollback(name, version);
  const [old, current] = await Promise.all([read(name, version), name.deleted ? undefined : read(name, name.version)]);
  const itsExpiry = ownExpiry(old);
  const edit = {
    value: old.value,
    json: Boolean(old.json),
    expires: itsExpiry && daysUntil(itsExpiry) > 0 ? itsExpiry : null,
    due: old.due ?? null,
    force: true, // Otherwise the same value would keep the dates of the current version.
  };
  const change = new Change(name, current && { ...current, position: name.position }, edit);
  await review([change], { title: `Roll back to version ${version}?`, action: "Roll back", done: reload, signal });
}

/** @param {Path} path @param {AbortSignal} signal */
async function holders(path, signal) {
  /** @type {{versions: ?{version: number, holders: {node: string, state: string}[]}[]}} */
  const { versions } = await request(secretURL(path) + "/shards", { signal });
  const newest = versions?.at(-1);
  if (!newest) return muted("All versions are destroyed, so no node has a shard.");
  const sorted = newest.holders.toSorted((a, b) => a.node.localeCompare(b.node));
  return [
    div(
      "machines",
      sorted.map(({ node, state }) => machine(node, state, SHARD_TONES[state] ?? "plain")),
    ),
    muted(`The shards of version ${newest.version}. One shard alone reveals nothing.`),
  ];
}

/**
 * Asks again whenever this page has read a value.
 * @param {(path: Path, signal: AbortSignal) => Promise<Content>} ask @param {Path} path @param {AbortSignal} signal
 */
function followingReads(ask, path, signal) {
  const element = div("stack");
  const load = () =>
    fill(
      element,
      deferred(() => ask(path, signal)),
    );
  activity.addEventListener("read", load, { signal });
  load();
  return element;
}

/** @param {Path} path @param {AbortSignal} signal */
async function readers(path, signal) {
  const since = new Date(Date.now() - READER_DAYS * 86_400_000).toISOString();
  const answer = await request("/v1/audit/reads", { query: { ...path, since }, signal });
  /** @type {AuditUse[]} */
  const uses = answer.reads ?? [];
  const reads = uses.filter((use) => use.count > 0).sort((a, b) => b.last.localeCompare(a.last));
  return [
    coverageNotice(answer),
    reads.length > 0 &&
      table(
        ["Caller", "Version", "Reads", "Last"],
        reads,
        (use) => [callerOf(use), use.version, number(use.count), when(use.last)],
        10,
      ),
    muted(
      `${reads.length > 0 ? "Reads" : "No reads"} on record in the last ${READER_DAYS} days. `,
      link("All events", "audit", path),
    ),
  ];
}
