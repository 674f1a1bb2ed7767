// Shows a value on request, and takes it out of the document again.

/** @import {Found, Path} from "../lib/types.js" */
import { div, fill, h } from "../lib/dom.js";
import { splitFields } from "../lib/fields.js";
import { read } from "../lib/secrets.js";
import { decodeValue, fromBase64, plural } from "../lib/text.js";
import { button, copy, facts, muted } from "../lib/widgets.js";

const VISIBLE_SECONDS = 30;

/** Version 0 is the live one. @param {Path} path @param {number} version @param {AbortSignal} signal */
export function valueViewer(path, version, signal) {
  const display = div("stack");
  const hint = muted();
  const toggle = button("", () => (timer ? hide() : reveal()));
  let timer = 0;

  function hide() {
    clearTimeout(timer);
    timer = 0;
    fill(toggle, "Reveal");
    fill(hint, "Each read is recorded.");
    fill(display, h("div", { class: "value muted", role: "img", "aria-label": "hidden" }, "•".repeat(20)));
  }

  async function reveal() {
    const found = await read(path, version);
    if (document.hidden || signal.aborted) return;
    fill(toggle, "Hide");
    fill(hint, `Version ${found.version}. It hides after ${VISIBLE_SECONDS} seconds.`);
    fill(display, present(found));
    timer = setTimeout(hide, VISIBLE_SECONDS * 1000);
  }

  async function copyUnseen() {
    const text = decodeValue((await read(path, version)).value);
    if (text === null) throw new Error("The value is binary. Reveal it to copy its base64.");
    await copy(text);
  }

  document.addEventListener("visibilitychange", hide, { signal });
  signal.addEventListener("abort", hide);
  hide();
  return { reveal, element: div("stack", display, div("actions", toggle, button("Copy value", copyUnseen), hint)) };
}

/** @param {Found} found */
function present({ value, json }) {
  const text = decodeValue(value);
  if (text === null)
    return [muted(`${plural(fromBase64(value).length, "byte")} of binary data, in base64:`), valueBox(value)];
  const fields = json && splitFields(text);
  return fields && fields.length > 0
    ? facts(fields.map((field) => [field.name, valueBox(field.text)]))
    : valueBox(text);
}

/** @param {string} text */
const valueBox = (text) =>
  div(
    "value",
    h("pre", {}, text || muted("(empty)")),
    button("Copy", () => copy(text), "small"),
  );
