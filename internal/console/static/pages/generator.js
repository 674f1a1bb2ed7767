// The controls that fill an input with a random value.

import { div, fill } from "../lib/dom.js";
import { input, select } from "../lib/forms.js";
import { KINDS, MAX_LENGTH, MIN_LENGTH, generate } from "../lib/random.js";
import { button, failure, muted } from "../lib/widgets.js";

/** The options appear with the first value, and each change of them makes another. @param {HTMLTextAreaElement} control */
export function generator(control) {
  const kind = select(Object.keys(KINDS), { "aria-label": "Kind of random value", oninput: renew });
  const length = input({
    type: "number",
    value: 32,
    min: MIN_LENGTH,
    max: MAX_LENGTH,
    "aria-label": "Length",
    oninput: renew,
  });
  const unit = muted();
  const options = div("generator");

  function renew() {
    try {
      control.value = generate(kind.value, length.valueAsNumber);
      control.dispatchEvent(new Event("input", { bubbles: true }));
      fill(unit, KINDS[kind.value].unit);
    } catch (error) {
      fill(unit, failure(error));
    }
  }

  function start() {
    fill(options, kind, length, unit);
    renew();
    control.focus();
  }
  return { trigger: button("Generate", start, "small"), options };
}
