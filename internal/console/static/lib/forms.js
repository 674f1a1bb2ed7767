// Inputs, forms and dialogs.

/** @import {Attributes, Content} from "./dom.js" */
import { div, fill, h } from "./dom.js";
import { listNamespaces } from "./secrets.js";
import { showName } from "./text.js";
import { button, failure, whileBusy } from "./widgets.js";

// A browser would otherwise save what is typed, or send it to a spelling service.
const PRIVATE = { autocomplete: "off", autocapitalize: "off", autocorrect: "off", spellcheck: "false" };

/** @param {Attributes} attributes */
export const input = (attributes = {}) => h("input", { ...PRIVATE, ...attributes });

/** @param {Attributes} attributes */
export const textarea = (attributes = {}) => h("textarea", { ...PRIVATE, ...attributes });

/** @param {string} label @param {HTMLElement} control */
export function field(label, control) {
  control.id = crypto.randomUUID();
  return div("field", h("label", { for: control.id }, label), control);
}

/** @param {string} text @param {string} classes */
export const submit = (text, classes = "primary") => h("button", { class: classes }, text);

/** Returns an input that offers the page's namespaceChoices. @param {string} namespace */
export function namespaceInput(namespace = "") {
  return input({ value: showName(namespace), required: true, list: "namespaces", placeholder: "shop/prod" });
}

/** @param {AbortSignal} signal */
export function namespaceChoices(signal) {
  const list = h("datalist", { id: "namespaces" });
  listNamespaces(signal).then(
    (all) =>
      fill(
        list,
        all.slice(0, 1000).map((name) => h("option", { value: showName(name) })),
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

/** Opens a modal dialog, which leaves the document when it is closed. @param {string} title @param {...Content} content */
export function openDialog(title, ...content) {
  const dialog = h("dialog", { "aria-label": title }, div("stack", h("h2", {}, title), content));
  dialog.onclose = () => dialog.remove();
  document.querySelector("main")?.append(dialog);
  dialog.showModal();
}

/** @param {string} closeText @param {...Content} others */
export function dialogActions(closeText, ...others) {
  const close = button(closeText, () => close.closest("dialog")?.close());
  return div("actions end", close, others);
}
