// Inputs, forms and dialogs.

/** @import {Attributes, Content} from "./dom.js" */
import { div, fill, h } from "./dom.js";
import { parseTime } from "./parse.js";
import { listNamespaces } from "./secrets.js";
import { dateTime, showAlone } from "./text.js";
import { button, failure, whileBusy } from "./widgets.js";

// A browser would otherwise save what is typed, or send it to a spelling service.
const PRIVATE = { autocomplete: "off", autocapitalize: "off", autocorrect: "off", spellcheck: "false" };

/** @param {Attributes} attributes */
export const input = (attributes = {}) => h("input", { ...PRIVATE, ...attributes });

/** @param {Attributes} attributes */
export const textarea = (attributes = {}) => h("textarea", { ...PRIVATE, ...attributes });

/** @param {string[]} choices @param {Attributes} attributes */
export function select(choices, attributes) {
  return h(
    "select",
    attributes,
    choices.map((choice) => h("option", {}, choice)),
  );
}

/** @param {string} label @param {HTMLElement} control */
export function field(label, control) {
  control.id = crypto.randomUUID();
  return div("field", h("label", { for: control.id }, label), control);
}

/**
 * Returns a field for a time that is typed or picked. What is typed is replaced by the time that it stands for.
 * Its read returns RFC 3339, or "" for no time. An initial time that is left alone keeps its precision.
 * @param {string} label @param {"past" | "future"} side
 */
export function timeField(label, side, initial = "") {
  const isTime = /^\d{4}-.*T/.test(initial) && !Number.isNaN(Date.parse(initial));
  let known = isTime ? { text: dateTime(initial), time: initial } : { text: "", time: "" };
  const placeholder = side === "past" ? "2h, yesterday, 2026-12-15" : "90d, friday, 2030-12-15 14:30";
  const text = input({ value: isTime ? known.text : initial, placeholder });
  async function read() {
    const typed = text.value;
    if (!typed.trim()) return "";
    if (typed === known.text) return known.time;
    const time = await parseTime(label, typed, side);
    if (text.value === typed) {
      known = { text: dateTime(time), time };
      text.value = known.text;
    }
    return time;
  }
  const settle = () => read().catch(() => {}); // The form shows the error when it is sent.
  text.onchange = settle;
  const picker = input({ type: "datetime-local", tabindex: -1, "aria-hidden": "true" });
  picker.onchange = () => {
    text.value = picker.value;
    settle();
  };
  const element = field(label, text);
  const pick = button("Pick", () => picker.showPicker());
  element.append(div("time-input", text, picker, pick));
  return { element, read };
}

/** @param {string} text @param {string} classes */
export const submit = (text, classes = "primary") => h("button", { class: classes }, text);

/** Returns an input that offers the page's namespaceChoices. @param {string} namespace */
export function namespaceInput(namespace = "") {
  return input({ value: showAlone(namespace), required: true, list: "namespaces", placeholder: "shop/prod" });
}

/** @param {AbortSignal} signal */
export function namespaceChoices(signal) {
  const list = h("datalist", { id: "namespaces" });
  listNamespaces(signal).then(
    (all) =>
      fill(
        list,
        all.slice(0, 1000).map((name) => h("option", { value: showAlone(name) })),
      ),
    () => {}, // The person can still type a name.
  );
  return list;
}

/** Returns a form that shows the error of its action, and keeps its input. @param {() => unknown} action @param {...Content} content */
export function form(action, ...content) {
  const problem = div("stack");
  const element = h("form", { class: "stack" }, content, problem);
  element.onsubmit = (event) => {
    event.preventDefault();
    fill(problem);
    whileBusy(element, action, (error) => {
      fill(problem, failure(error));
      problem.scrollIntoView({ block: "nearest" });
    });
  };
  return element;
}

/** Opens a modal dialog over any other. It leaves the document when it is closed. @param {string} title @param {...Content} content */
export function openDialog(title, ...content) {
  const dialog = h("dialog", { "aria-label": title }, div("stack", h("h2", {}, title), content));
  dialog.onclose = () => dialog.remove();
  dialog.oninput = () => dialog.toggleAttribute("data-edited", dialog.querySelector(".value-input") !== null);
  dialog.onkeydown = (event) => {
    const staysOpen = event.key === "Escape" && (isSending(dialog) || !mayLeaveDialog(dialog));
    const isHeldEnter = event.key === "Enter" && event.repeat; // The key that opened the dialog must not confirm it.
    if (staysOpen || isHeldEnter) event.preventDefault();
  };
  document.querySelector("main")?.append(dialog);
  dialog.showModal();
  return dialog;
}

/** Closes one dialog, or all of the page. @param {?HTMLDialogElement} [only] */
export function closeDialog(only) {
  const all = document.querySelector("main")?.querySelectorAll("dialog") ?? [];
  for (const dialog of only ? [only] : [...all].reverse()) {
    dialog.close();
    dialog.remove(); // The next dialog may open before the event of this one arrives.
  }
}

/** @param {?Element} dialog */
const isSending = (dialog) => Boolean(dialog?.querySelector("form[aria-busy]"));

const EDITED = "dialog[open][data-edited]";

export const hasEditedDialog = () => document.querySelector(EDITED) !== null;

/** Asks the person if input would be lost with one dialog, or with all. @param {Element} [only] */
export function mayLeaveDialog(only) {
  const losesInput = only ? only.matches(EDITED) : hasEditedDialog();
  return !losesInput || confirm("Discard what you have entered?");
}

/** @param {string} closeText @param {...Content} others */
export function dialogActions(closeText, ...others) {
  const close = button(closeText, () => {
    const dialog = close.closest("dialog");
    if (dialog && !isSending(dialog) && mayLeaveDialog(dialog)) closeDialog(dialog);
  });
  return div("actions end", close, others);
}
