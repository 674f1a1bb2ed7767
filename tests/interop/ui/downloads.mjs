// Each format of a download is read back by the program that it is for, and by an import that is told no format.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { dirname } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { button, click, env, inspect, put, see, signedIn, type, visit } from "./harness.mjs";

const tools = fileURLToPath(new URL("../../../.build/", import.meta.url));
const SYSTEMD = "/usr/lib/systemd/user-environment-generators/30-systemd-environment-d-generator";
const PRINT = "console.log(JSON.stringify(process.env))";

const VALUES = { V_HASH: "$2b$10$abc", V_PATH: "C:\\\\new", V_QUOTED: '"a" #b', V_WORDS: "it's é" };

async function run(program, args, more = {}) {
  const options = {
    env: { PATH: env.PATH, PYTHONPATH: `${tools}ui-python`, NODE_PATH: `${tools}ui/node_modules`, ...more },
  };
  return (await promisify(execFile)(program, args, options)).stdout;
}

const python = (expression) => (file) =>
  run("python3", ["-c", `import dotenv, json, sys, yaml; print(json.dumps(${expression}))`, file]);

const inShell = (script, more) =>
  run("bash", ["-c", `set -a; ${script}; exec "$0" -e '${PRINT}'`, process.execPath], more);

/** Docker's client reads the file, and sends the variables to an engine, for which this function stands in. */
async function docker(file) {
  let variables;
  const engine = createServer(async (request, response) => {
    if (request.method === "POST") variables = (await json(request)).Env;
    response.writeHead(200, { "Content-Type": "application/json" }).end('{"Id": "0"}');
  });
  const socket = `${dirname(file)}/engine`;
  await once(engine.listen(socket), "listening");
  try {
    await run(`${tools}ui-docker/bin/docker`, [
      "--config",
      dirname(file),
      "--host",
      `unix://${socket}`,
      "create",
      "--env-file",
      file,
      "none",
    ]);
  } finally {
    engine.close();
  }
  return JSON.stringify(Object.fromEntries(variables.map((pair) => pair.split(/=(.*)/, 2))));
}

/** Each prints the variables of a file as JSON. */
const READERS = {
  ".env for most programs": (file) => inShell('. "$FILE"', { FILE: file }),
  ".env for Docker Compose": async (file) =>
    (await fetch(`${env.DSV_TEST_CONTROL}/compose`, { method: "POST", body: readFileSync(file) })).text(),
  ".env for docker run": docker,
  ".env for node --env-file": (file) => run(process.execPath, [`--env-file=${file}`, "-e", PRINT]),
  ".env for npm's dotenv": (file) =>
    run(process.execPath, ["-p", "JSON.stringify(require('dotenv').parse(fs.readFileSync(process.argv[1])))", file]),
  ".env for python-dotenv": python("dotenv.dotenv_values(sys.argv[1])"),
  ".env for systemd": (file) => inShell(`eval "$(${SYSTEMD})"`, { XDG_CONFIG_HOME: dirname(dirname(file)) }),
  JSON: (file) => readFileSync(file, "utf8"),
  YAML: python("yaml.safe_load(open(sys.argv[1], encoding='utf-8'))"),
};

const lacks = (format) => format.endsWith("systemd") && !existsSync(SYSTEMD) && !env.DSV_TEST_STRICT;

test("downloads", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/dsv-download-`);
  t.after(() => rmSync(dir, { recursive: true }));
  mkdirSync(`${dir}/environment.d`);
  const file = `${dir}/environment.d/download.conf`;
  const odd = { "V%20no%20variable": "two\nlines" };
  await put("files", { ...VALUES, ...odd });
  const page = await signedIn(t, "import");

  for (const [format, read] of Object.entries(READERS)) {
    await t.test(format, { skip: lacks(format) && "its program is not installed" }, async () => {
      await visit(page, "secrets?namespace=files");
      await see(page, /^5 secrets$/);
      await page.getByLabel("Select all").check();
      await click(page, "Download");
      await page.getByLabel("Format").selectOption(format);
      const [download] = await Promise.all([page.waitForEvent("download"), button(page, /^Download \d/).click()]);
      await download.saveAs(file);

      const expected = format.startsWith(".env") ? { ...VALUES } : { ...VALUES, ...odd };
      const count = Object.keys(expected).length;
      const got = Object.fromEntries(
        Object.entries(JSON.parse(await read(file))).filter(([name]) => /^V[_%]/.test(name)),
      );
      // The generator has the parser of EnvironmentFile, but then expands variables, which a unit does not.
      if (format.endsWith("systemd")) for (const values of [got, expected]) delete values.V_HASH;
      assert.deepEqual(got, expected);

      await visit(page, "import?namespace=files");
      await type(page, "Content", readFileSync(file, "utf8"));
      await click(page, "Preview");
      await button(page, "Done").waitFor();
      assert.equal(await page.getByText("same", { exact: true }).count(), count);
      await click(page, "Done");
      await see(page, /^5 secrets$/);
    });
  }

  await visit(page, "import?namespace=files");
  await type(page, "Content", "A=$2b$10$abc\nB=a#b\nC=1\nD: x\nE=op://a/b/c");
  await click(page, "Preview");
  await see(page, /Line 2: .*Line 4: .*Line 5: /s);
  await inspect(page, "import-faults");
});

test("a pasted download that has lost a carriage return is refused", async (t) => {
  await put("crlf", { INI: "a=1\r\nb=2" });
  const page = await signedIn(t, "secrets?namespace=crlf");
  await see(page, /^1 secret$/);
  await page.getByLabel("Select all").check();
  await click(page, "Download");
  await page.getByLabel("Format").selectOption(".env for systemd");
  const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Download 1 secret")]);
  await visit(page, "import?namespace=crlf");
  await type(page, "Content", readFileSync(await download.path(), "utf8"));
  await click(page, "Preview");
  await see(page, "a carriage return, which the paste has lost");
});
