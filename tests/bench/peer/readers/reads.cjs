// Reads with DSV's library or with node-vault. library.go describes the input and the output.
const { readFileSync } = require("node:fs");

const job = JSON.parse(readFileSync(0, "utf8"));

function connectDSV() {
  const client = new (require("dsvault").Client)();
  return async (path) => {
    const [folder, key] = path.split("/");
    return (await client.get(`secret/${folder}`, key)).value.reveal();
  };
}

function connectVault() {
  const client = require("node-vault")({ endpoint: job.addresses[0], token: job.token });
  return async (path) => (await client.read(`secret/data/${path}`)).data.data.value;
}

async function repeat(read, seconds) {
  const times = [];
  const end = performance.now() + seconds * 1000;
  for (let began = performance.now(); began < end; began = performance.now()) {
    const path = job.paths[Math.floor(Math.random() * job.paths.length)];
    if (!(await read(path)).includes(`${path} `)) {
      throw new Error(`${path} has a wrong value`);
    }
    times.push((performance.now() - began) / 1000);
  }
  return times;
}

async function main() {
  const read = job.ours ? connectDSV() : connectVault();
  const run = (seconds) => Promise.all(Array.from({ length: job.clients }, () => repeat(read, seconds)));
  await run(job.warm);
  console.log("null");
  const before = process.cpuUsage();
  const times = (await run(job.seconds)).flat();
  const { user, system } = process.cpuUsage(before);
  console.log(JSON.stringify({ times, cpu: (user + system) / 1e6 }));
}

main();
