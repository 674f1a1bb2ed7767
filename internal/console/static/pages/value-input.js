// The inputs of the editor: a value as text, fields or a file, and lists of names with values.

/** @import {Field} from "../lib/fields.js" */
import { div, fill } from "../lib/dom.js";
import { joinFields, splitFields } from "../lib/fields.js";
import { input, textarea } from "../lib/forms.js";
import { iconButton } from "../lib/icons.js";
import { decodeValue, encodeValue, toBase64 } from "../lib/text.js";
import { badge, button, failure, muted, notice } from "../lib/widgets.js";
import { generator } from "./generator.js";

const MAX_VALUE = 1 << 20;

/**
 * A browser turns all line ends in a control into LF. The returned function undoes that, unless text has mixed line
 * ends and was edited.
 * @param {HTMLInputElement | HTMLTextAreaElement} control @param {string} text
 */
function preset(control, text) {
  control.value = text;
  const normalized = control.value;
  const ends = lineEnds(text);
  const end = ends.length === 1 ? ends[0] : "\n";
  return () => (control.value === normalized ? text : control.value.replaceAll("\n", end));
}

/** Returns each kind of line end in text once. @param {string} text */
const lineEnds = (text) => [...new Set(text.match(/\r\n?|\n/g))];

/**
 * Returns control with a warning about changes of text that nobody can see, such as an Enter that was meant to save.
 * @param {HTMLTextAreaElement} control @param {string} text @param {boolean} generates adds a generator
 */
function withWarning(control, text, generates) {
  const warnings = div("pairs");
  const mixed = lineEnds(text).length > 1;
  control.oninput = () => {
    const padded = /^\s|\s$/.test(control.value) && !control.value.trim().includes("\n");
    fill(
      warnings,
      padded && notice("warn", "The space or line end around this value will be stored with it."),
      mixed && notice("warn", "This value has mixed line ends. An edit turns them all into LF."),
    );
  };
  const random = generates ? generator(control) : undefined;
  return div("pairs", div("entry", control, random?.trigger), random?.options, warnings);
}

/** @param {Field[]} pairs */
function hasOwnNames(pairs) {
  const names = new Set(pairs.map((pair) => pair.name));
  return !names.has("") && names.size === pairs.length;
}

/** @param {"Field" | "Label"} noun @param {Field[]} initial */
export function pairsInput(noun, initial) {
  /** @type {Set<() => Field>} */
  const readers = new Set();
  const rows = div("pairs");
  const adder = button(`Add ${noun.toLowerCase()}`, () => add({ name: "", text: "" }).focus(), "small");

  /** @param {Field} pair */
  function add({ name, text, raw }) {
    const nameInput = input({ "aria-label": `${noun} name`, placeholder: "name" });
    const textInput = textarea({
      "aria-label": `${noun} value`,
      placeholder: "value",
      rows: text.split("\n", 5).length,
      class: noun === "Field" && "secret",
    });
    const readName = preset(nameInput, name);
    const readText = preset(textInput, text);
    const reader = () => ({ name: readName(), text: readText(), raw });
    const row = div(
      "pair",
      nameInput,
      withWarning(textInput, text, noun === "Field" && !raw),
      raw && badge("JSON"),
      iconButton("Remove", `${noun.toLowerCase()} ${name}`.trim(), remove),
    );
    function remove() {
      readers.delete(reader);
      row.remove();
      rows.dispatchEvent(new Event("input", { bubbles: true }));
      adder.focus();
    }
    readers.add(reader);
    rows.append(row);
    return nameInput;
  }

  function read() {
    const pairs = [...readers].map((reader) => reader()).filter((pair) => pair.name || pair.text);
    if (!hasOwnNames(pairs)) throw new Error(`Each ${noun.toLowerCase()} needs a name of its own.`);
    return pairs;
  }

  initial.forEach(add);
  return { element: div("pairs", rows, div("actions", adder)), read };
}

/** One way to enter a value. Its value is base64. @typedef {{element: Node, text: () => string, value?: () => Promise<string>}} Mode */

/** @param {string} text @param {string} label @returns {Mode} */
function textMode(text, label) {
  const element = textarea({
    "aria-label": label,
    rows: text.split("\n", 8).length,
    placeholder: "value",
    class: "secret",
  });
  return { element: withWarning(element, text, true), text: preset(element, text) };
}

/** @param {string} text @returns {Mode} */
function fieldsMode(text) {
  const initial = text ? splitFields(text) : [{ name: "", text: "" }];
  if (!initial) throw new Error("Only a JSON object can be edited by fields. Clear the text to begin a new one.");
  if (text && !hasOwnNames(initial)) throw new Error("An object with an empty or repeated name is edited as text.");
  const { element, read } = pairsInput("Field", initial);
  const untouched = joinFields(text ? initial : []);
  const current = () => {
    const joined = joinFields(read());
    return joined === untouched ? text : joined;
  };
  return { element, text: current };
}

/** @param {string} text is kept for the next mode @param {string} binary is the value unless a file is chosen @returns {Mode} */
function fileMode(text, binary) {
  const chooser = input({ type: "file", "aria-label": "File", required: !binary });
  async function value() {
    const file = chooser.files?.[0];
    if (!file) return binary;
    if (file.size > MAX_VALUE) throw new Error("The file is larger than 1 MiB, the limit of a value.");
    return toBase64(new Uint8Array(await file.arrayBuffer()));
  }
  return {
    element: div("pairs", chooser, binary && muted("The value is binary. It stays unless you choose a file.")),
    text: () => text,
    value,
  };
}

/**
 * Returns the input that suits a value, and the tabs that choose another.
 * @param {{value?: string, json?: boolean}} secret
 */
export function valueInput({ value = "", json = false }, label = "Value") {
  const text = decodeValue(value);
  /** @type {Record<string, (text: string) => Mode>} */
  const modes = {
    Text: (kept) => textMode(kept, label),
    Fields: fieldsMode,
    File: (kept) => fileMode(kept, text === null ? value : ""),
  };
  const tabs = Object.keys(modes).map((name) => button(name, () => choose(name), "small"));
  const body = div("pairs value-input");
  let mode = textMode(text ?? "", label);
  let chosen = "Text";

  /** @param {string} name */
  function choose(name) {
    try {
      mode = modes[name](mode.text());
      chosen = name;
      fill(body, mode.element);
    } catch (error) {
      fill(body, mode.element, failure(error));
    }
    for (const tab of tabs) tab.ariaPressed = String(tab.textContent === chosen);
  }

  async function read() {
    const entered = mode.value ? await mode.value() : encodeValue(mode.text());
    if (atob(entered).length > MAX_VALUE) throw new Error("The value is larger than the limit of 1 MiB.");
    if (json && !splitFields(decodeValue(entered) ?? ""))
      throw new Error(
        "This secret has fields, but the value is not a JSON object. To drop them, use dsvctl secret put.",
      );
    return { value: entered, json: json || chosen === "Fields" };
  }

  function changed() {
    if (chosen === "File") return Boolean(body.querySelector("input")?.value);
    try {
      return mode.text() !== text || (chosen === "Fields" && !json && value !== "");
    } catch {
      return true; // Only an edit makes fields invalid.
    }
  }

  /** @param {string} entered */
  function set(entered) {
    const hadFocus = body.contains(document.activeElement);
    mode = textMode(entered, label);
    choose("Text");
    if (hadFocus) body.querySelector("textarea")?.focus();
    body.dispatchEvent(new Event("input", { bubbles: true }));
  }

  if (text === null) choose("File");
  else choose(json ? "Fields" : "Text");
  return { element: body, tabs: div("segments", tabs), read, changed, set };
}
