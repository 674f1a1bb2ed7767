// Turns a pasted file into changes for the review.

/** @import {Visit} from "../lib/types.js" */
import { div, h } from "../lib/dom.js";
import { field, form, namespaceChoices, namespaceInput, select, submit, textarea } from "../lib/forms.js";
import { effectOf } from "../lib/layers.js";
import { parseFile } from "../lib/parse.js";
import { go, reload } from "../lib/routes.js";
import { liveSecrets, readListed } from "../lib/secrets.js";
import { may, refreshRights } from "../lib/session.js";
import { encodeValue, readPath, someOf } from "../lib/text.js";
import { button, card, heading, muted } from "../lib/widgets.js";
import { Change } from "./change.js";
import { FORMATS } from "./download.js";
import { imports } from "./draft.js";
import { review } from "./review.js";

/** @param {Visit} visit */
export function importPage({ query: { namespace: here = "" }, signal }) {
  const kept = imports.get(here);
  const inputs = kept?.file.value ? kept : newInputs(here);
  const { target, format, file } = inputs;
  imports.set(here, inputs);

  async function preview() {
    const { namespace } = readPath(target.value);
    await refreshRights(); // The text must reach no node if the namespace has been protected meanwhile.
    const values = await parseFile(namespace, file.value, signal, FORMATS[format.selectedIndex].dialect);
    const empty = [...values.keys()].filter((key) => !values.get(key));
    for (const key of empty) values.delete(key);
    if (values.size === 0) throw new Error("The file has no variable with a value.");
    function done() {
      imports.delete(here);
      go("secrets", { namespace });
    }
    const remark = empty.length > 0 && muted(`Empty variables are left out: ${someOf(empty, 20)}.`);
    await review(await changesFor(namespace, values, signal), { done, remark, signal });
  }

  function discard() {
    if (file.value && !confirm("Discard what you have entered?")) return;
    imports.delete(here);
    reload();
  }

  const content = field("Content", file);
  content.append(withLineNumbers(file));
  const source = form(
    preview,
    div("fields", field("Namespace", target), field("Format", format)),
    content,
    muted("Programs read quotes differently. If the file was written for one, choose it. A download names its own."),
    div("actions", submit("Preview"), button("Discard", discard)),
  );
  return [
    heading("Import a .env file", "Each variable becomes a secret. Nothing is stored before you have seen a preview."),
    card("File", source, namespaceChoices(signal)),
  ];
}

/** @param {string} namespace */
function newInputs(namespace) {
  const placeholder = "DB_PASSWORD='correct horse'\nAPI_KEY=…";
  const titles = FORMATS.map(({ title }) => title);
  return {
    target: namespaceInput(namespace),
    format: select(titles, {}),
    file: textarea({ rows: 14, wrap: "off", required: true, class: "secret", placeholder }),
  };
}

/** @param {HTMLTextAreaElement} file */
function withLineNumbers(file) {
  const numbers = h("pre", { "aria-hidden": "true" });
  function update() {
    numbers.textContent = Array.from(file.value.split("\n"), (_, i) => i + 1).join("\n");
  }
  file.oninput = update;
  file.onscroll = () => (numbers.style.translate = `0 ${-file.scrollTop}px`);
  update();
  return div("numbered", numbers, file);
}

/**
 * A variable whose value the namespace has or inherits already gets an empty edit. Like dsvctl secret import, a new value
 * does not keep the expiry of the old one.
 * @param {string} namespace @param {Map<string, string>} values @param {AbortSignal} signal
 */
async function changesFor(namespace, values, signal) {
  const live = may("list", namespace) ? await liveSecrets(namespace, signal) : new Map();
  const absent = [...values.keys()].filter((key) => !live.has(key));
  const effect = await effectOf(namespace, "put", absent, signal);
  const comparable = [...values.keys()].flatMap((key) => {
    const layer = live.has(key) ? namespace : effect.override(key)?.layer;
    return layer && may("read", layer, key) ? [{ namespace: layer, key }] : [];
  });
  const found = new Map((await readListed(comparable, signal)).map((secret) => [secret.key, secret]));
  return [...values].map(([key, text]) => {
    const value = encodeValue(text);
    const original = live.has(key) ? { ...live.get(key), ...found.get(key) } : undefined;
    return new Change({ namespace, key }, original, found.get(key)?.value === value ? {} : { value, expires: null });
  });
}
