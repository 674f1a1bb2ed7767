// The dialog that saves secrets as a file. A node writes the text, since it knows how each program reads quotes.

/** @import {Name} from "../lib/types.js" */
import { Problem, request } from "../lib/api.js";
import { h } from "../lib/dom.js";
import { closeDialog, dialogActions, field, form, openDialog, select, submit } from "../lib/forms.js";
import { secretsThrough } from "../lib/layers.js";
import { namespaceURL } from "../lib/secrets.js";
import { plural, showName, someOf } from "../lib/text.js";
import { muted, notice, toast } from "../lib/widgets.js";

const FORMATS = [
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
  const keys = names.map((name) => name.key);
  const variables = keys.filter((key) => VARIABLE.test(key));
  const others = keys.filter((key) => !VARIABLE.test(key)).map(showName);
  const format = select(
    FORMATS.map(({ title }) => title),
    {},
  );
  async function download() {
    const { dialect, extension } = FORMATS[format.selectedIndex];
    saveFile(`${namespace.replaceAll("/", "-")}.${extension}`, await render(namespace, variables, dialect, signal));
    closeDialog();
    toast(`Downloaded ${plural(variables.length, "secret")}.`);
  }
  const saver = submit(`Download ${plural(variables.length, "secret")}`);
  saver.disabled = variables.length === 0;
  openDialog(
    `Download from ${showName(namespace)}`,
    form(
      download,
      field("Format", format),
      others.length > 0 && notice("warn", `Keys that are not names of variables are left out: ${someOf(others)}.`),
      muted("The file is not encrypted. Keep it out of git, and delete it when you are done."),
      dialogActions("Cancel", saver),
    ),
  );
}

/** @param {string} namespace @param {string[]} keys @param {string} dialect @param {AbortSignal} signal @returns {Promise<string>} */
async function render(namespace, keys, dialect, signal) {
  const { names, refusal } = await secretsThrough(namespace, signal);
  if (refusal) throw new Error(`Nothing was downloaded. ${refusal.message}.`);
  const fault = keys.map((key) => names.get(key)?.fault).find(Boolean);
  if (fault) throw new Error(`Nothing was downloaded. ${fault}.`);
  /** @param {string} key */
  function line(key) {
    const layer = names.get(key)?.namespace ?? namespace;
    return `${key}=secret(${layer === namespace ? "" : `${layer}:`}${key})\n`;
  }
  const text = keys.map(line).join("");
  try {
    return (await request(namespaceURL(namespace) + "/env", { query: { dialect }, body: { text }, signal })).rendered;
  } catch (error) {
    if (!(error instanceof Problem) || error.faults.length === 0) throw error;
    const faults = error.faults.map(({ name, code, detail }) => {
      if (name) return `${name}: ${detail}`;
      // The node's own advice for a binary value fits only a template.
      return code === "unprocessable" ? "A value is binary. Leave it out, or use dsvctl secret export" : detail;
    });
    throw new Error(`Nothing was downloaded. ${someOf(faults, 1)}.`);
  }
}

/** @param {string} name @param {string} text */
function saveFile(name, text) {
  const href = URL.createObjectURL(new Blob([text], { type: "application/octet-stream" }));
  h("a", { href, download: name }).click();
  URL.revokeObjectURL(href);
}
