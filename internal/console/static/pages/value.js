// Shows a value on request, and takes it out of the document again.

/** @import {Found, Path} from "../lib/types.js" */
import { div, fill, h } from "../lib/dom.js";
import { whitespaceNote } from "../lib/effects.js";
import { splitFields } from "../lib/fields.js";
import { iconButton, setIcon } from "../lib/icons.js";
import { read } from "../lib/secrets.js";
import { decodeValue, fromBase64, plural } from "../lib/text.js";
import { button, copy, facts, muted } from "../lib/widgets.js";

const VISIBLE_SECONDS = 30;

/**
 * Calls render with a value to show it, and without one to hide it.
 * @param {() => Promise<Found>} load @param {(found?: Found) => void} render @param {AbortSignal} signal
 */
function revealer(load, render, signal) {
  let timer = 0;

  function hide() {
    clearTimeout(timer);
    timer = 0;
    render();
  }

  /** @param {Found} found */
  function show(found) {
    if (document.hidden || signal.aborted) return;
    clearTimeout(timer);
    timer = setTimeout(hide, VISIBLE_SECONDS * 1000);
    document.addEventListener("visibilitychange", hide, { signal });
    signal.addEventListener("abort", hide);
    render(found);
  }

  async function copyUnseen() {
    const text = decodeValue((await load()).value);
    if (text === null) throw new Error("The value is binary. Reveal it to copy its base64.");
    await copy(text);
  }

  const reveal = async () => show(await load());
  return { show, hide, reveal, copyUnseen, toggle: () => (timer ? hide() : reveal()) };
}

/** Version 0 is the live one. @param {Path} path @param {number} version @param {AbortSignal} signal */
export function valueViewer(path, version, signal) {
  const control = revealer(() => read(path, version), render, signal);
  const display = div("stack");
  const hint = muted();
  const toggle = button("Reveal", control.toggle);

  /** @param {Found} [found] */
  function render(found) {
    fill(toggle, found ? "Hide" : "Reveal");
    fill(
      hint,
      found ? `Version ${found.version}. It hides after ${VISIBLE_SECONDS} seconds.` : "Each read is recorded.",
    );
    fill(display, found ? present(found, true) : div("value", mask()));
  }
  render();
  const actions = div("actions", toggle, button("Copy value", control.copyUnseen), hint);
  return { reveal: control.reveal, element: div("stack viewer", display, actions) };
}

/** Returns the parts that show the live value in a table. @param {Path} path @param {string} title @param {AbortSignal} signal */
export function inlineViewer(path, title, signal) {
  const control = revealer(() => read(path), render, signal);
  const display = div("pairs inline");
  const toggle = iconButton("Reveal", title, control.toggle);

  /** @param {Found} [found] */
  function render(found) {
    setIcon(toggle, found ? "Hide" : "Reveal", title);
    fill(display, found ? present(found, false) : mask());
  }
  render();
  return {
    display,
    buttons: [toggle, iconButton("Copy", title, control.copyUnseen)],
    show: control.show,
    hide: control.hide,
  };
}

const mask = () => h("span", { class: "mask muted", role: "img", "aria-label": "hidden" }, "•".repeat(12));

/** Fields and base64 always have a button that copies them. @param {Found} found @param {boolean} copiesText */
function present({ value, json }, copiesText) {
  const text = decodeValue(value);
  if (text === null)
    return [
      muted(`${plural(fromBase64(value).length, "byte")} of binary data, in base64:`),
      valueBox(value, "the base64"),
    ];
  const fields = json && splitFields(text);
  return fields && fields.length > 0
    ? facts(fields.map((field) => [field.name, valueBox(field.text, `the field ${field.name}`)]))
    : valueBox(text, copiesText ? "this text" : "");
}

/** @param {string} text @param {string} subject names the button that copies it, if there is to be one */
function valueBox(text, subject) {
  const note = whitespaceNote(text);
  return div(
    "value",
    div("titles", h("pre", { tabindex: 0 }, text || muted("(empty)")), note && h("small", {}, note)),
    subject && iconButton("Copy", subject, () => copy(text)),
  );
}
