// The dialog that saves secrets as a file. A node writes the text, since it knows how each program reads quotes.

/** @import {Name} from "../lib/types.js" */
import { Problem, request } from "../lib/api.js";
import { div, fill, h } from "../lib/dom.js";
import { closeDialog, dialogActions, field, form, openDialog, select, submit } from "../lib/forms.js";
import { secretsThrough } from "../lib/layers.js";
import { CARRIAGE_RETURN_NOTE } from "../lib/parse.js";
import { namespaceURL } from "../lib/secrets.js";
import { plural, showName, someOf } from "../lib/text.js";
import { muted, notice, toast } from "../lib/widgets.js";

export const FORMATS = [
  { dialect: "smart", extension: "env", title: ".env for most programs" },
  { dialect: "compose", extension: "env", title: ".env for Docker Compose" },
  { dialect: "docker", extension: "env", title: ".env for docker run" },
  { dialect: "node", extension: "env", title: ".env for node --env-file" },
  { dialect: "dotenv", extension: "env", title: ".env for npm's dotenv" },
  { dialect: "python", extension: "env", title: ".env for python-dotenv" },
  { dialect: "systemd", extension: "env", title: ".env for systemd" },
  { dialect: "json", extension: "json", title: "JSON" },
  { dialect: "yaml", extension: "yaml", title: "YAML" },
];

const VARIABLE = /^[A-Za-z_][\w.-]*$/;

/** @param {string} namespace @param {Name[]} names @param {AbortSignal} signal */
export function openDownload(namespace, names, signal) {
  const keys = names.map((name) => name.key).sort();
  const titles = FORMATS.map(({ title }) => title);
  const format = select(titles, { onchange: update });
  const saver = submit("");
  const omission = div("stack");

  /** Only a .env file needs keys that are names of variables. @param {string} key */
  const fits = (key) => FORMATS[format.selectedIndex].extension !== "env" || VARIABLE.test(key);

  function update() {
    const others = keys.filter((key) => !fits(key)).map(showName);
    const warning = `Keys that are not names of variables are left out: ${someOf(others)}. JSON and YAML have them.`;
    fill(omission, others.length > 0 && notice("warn", warning));
    fill(saver, `Download ${plural(keys.length - others.length, "secret")}`);
    saver.disabled = others.length === keys.length;
  }

  async function download() {
    const chosen = FORMATS[format.selectedIndex];
    const included = keys.filter(fits);
    saveFile(
      `${namespace.replaceAll("/", "-")}.${chosen.extension}`,
      await render(namespace, included, chosen, signal),
    );
    closeDialog();
    toast(`Downloaded ${plural(included.length, "secret")}.`);
  }
  update();
  openDialog(
    `Download from ${showName(namespace)}`,
    form(
      download,
      field("Format", format),
      omission,
      muted("The file is not encrypted. Keep it out of git, and delete it when you are done."),
      dialogActions("Cancel", saver),
    ),
  );
}

/** @param {string} namespace @param {string[]} keys @param {(typeof FORMATS)[0]} format @param {AbortSignal} signal @returns {Promise<string>} */
async function render(namespace, keys, { dialect, extension }, signal) {
  const { names, refusal } = await secretsThrough(namespace, signal);
  if (refusal) throw new Error(`Nothing was downloaded. ${refusal.message}.`);
  const fault = keys.map((key) => names.get(key)?.fault).find(Boolean);
  if (fault) throw new Error(`Nothing was downloaded. ${fault}.`);

  // A template takes only names of variables, so in a document the keys have numbers until it is rendered.
  const isDocument = extension !== "env";
  /** @param {string} key @param {number} index */
  function line(key, index) {
    const layer = names.get(key)?.namespace ?? namespace;
    return `${isDocument ? `K${index}` : key}=secret(${layer === namespace ? "" : `${layer}:`}${key})\n`;
  }
  const text = keys.map(line).join("");
  try {
    /** @type {{rendered: string}} */
    const { rendered } = await request(namespaceURL(namespace) + "/env", {
      query: { dialect },
      body: { text },
      signal,
    });
    if (!isDocument) return notesForImport(rendered, dialect) + rendered;
    return rendered.replace(/^( *)"?K(\d+)"?:/gm, (_, indent, index) => `${indent}${JSON.stringify(keys[index])}:`);
  } catch (error) {
    if (!(error instanceof Problem) || error.faults.length === 0) throw error;
    const faults = error.faults.map(({ name, code, detail }) => {
      if (name) return `${(isDocument && keys[Number(name.slice(1))]) || name}: ${detail}`;
      // The node's own advice for a binary value fits only a template.
      return code === "unprocessable" ? "A value is binary. Leave it out, or use dsvctl secret export" : detail;
    });
    throw new Error(`Nothing was downloaded. ${someOf(faults, 1)}.`);
  }
}

/** Returns the comments without which an import would store other values. @param {string} rendered @param {string} dialect */
function notesForImport(rendered, dialect) {
  const declaration = dialect === "smart" ? "" : `# dsv-format: ${dialect}\n`;
  return rendered.includes("\r") ? declaration + CARRIAGE_RETURN_NOTE : declaration;
}

/** @param {string} name @param {string} text */
export function saveFile(name, text) {
  const href = URL.createObjectURL(new Blob([text], { type: "application/octet-stream" }));
  h("a", { href, download: name }).click();
  URL.revokeObjectURL(href);
}
