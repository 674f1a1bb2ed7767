// The picture of the cluster: its nodes around the margin, its keepers and its log.

/** @import {Keeper, Member, Status} from "../lib/types.js" */
/** @import {Tone} from "../lib/widgets.js" */
import { div, h, svg } from "../lib/dom.js";
import { number, plural } from "../lib/text.js";
import { muted } from "../lib/widgets.js";

/** @param {Member} member @returns {[string, Tone]} */
export function condition(member) {
  if (member.state === "stopping" || member.state === "diskless") return [member.state, "warn"];
  if (member.state === "alive" && member.sealed) return ["sealed", "bad"];
  if (member.shards < 0) return ["no answer", "bad"];
  if (member.holes > 0) return ["repairing", "warn"];
  if (member.stalled) return ["read-only", "warn"];
  return member.whole ? ["serving", "good"] : ["catching up", "warn"];
}

/** @param {Status} status */
export function quorumPicture(status) {
  const { available, brokers } = status.log;
  const log = machine(
    "Kafka",
    available ? "answers" : "no answer",
    available ? "good" : "bad",
    muted(`${plural(brokers.length, "broker")}, ${plural(status.partitions.length, "partition")}`),
  );
  return div(
    "quorum",
    div(
      "margin",
      marginRing(status),
      muted(`Each value has ${status.n} shards.`, h("br"), `A read needs ${status.k}, and a write ${status.w}.`),
    ),
    div(
      "tiers",
      tier("nodes", "Nodes", "hold the shards", status.members.map(nodeBox)),
      tier("keepers", "Keepers", "unseal a node that restarts", status.keepers.map(keeperBox)),
      tier("log", "Log", "orders the writes", [log]),
    ),
  );
}

/** Draws one arc for each shard of the secret that has the fewest: needed, spare or missing. @param {Status} status */
function marginRing({ n, k, margin }) {
  const kindOf = (/** @type {number} */ i) => {
    if (i >= k + margin) return "bad";
    return i < k ? "accent" : "good";
  };
  const arcs = Array.from({ length: n }, (_, i) =>
    svg("circle", {
      class: kindOf(i),
      r: 84,
      pathLength: n,
      "stroke-dasharray": `0.92 ${n}`,
      transform: `rotate(${((i + 0.04) * 360) / n - 90})`,
    }),
  );
  const count = Math.abs(margin);
  const unit = `${margin < 0 ? "node" : "machine"}${count === 1 ? "" : "s"}`;
  const lines = margin < 0 ? [`${unit} too few`, "for reads"] : [`${unit} can fail,`, "and reads go on"];
  return [
    svg(
      "svg",
      { viewBox: "-100 -100 200 200", role: "img", "aria-label": `${count} ${lines.join(" ")}` },
      arcs,
      svg("text", { class: "figure", y: 2 }, count),
      lines.map((line, i) => svg("text", { y: 24 + 16 * i }, line)),
    ),
    div("actions", dot("needed", "accent"), dot("spare", "good"), dot("missing", "bad")),
  ];
}

/** @param {string} text @param {Tone} tone */
const dot = (text, tone) => h("span", { class: `dot ${tone}` }, text);

/** @param {string} kind @param {string} title @param {string} job @param {Node[]} boxes */
const tier = (kind, title, job, boxes) =>
  div(`tier ${kind}`, h("h2", {}, title, " ", muted(job)), div("machines", boxes));

/** @param {string} name @param {string} state @param {Tone} tone @param {...Node} more */
export const machine = (name, state, tone, ...more) =>
  div(`machine ${tone}`, h("strong", {}, name), dot(state, tone), more);

/** @param {Member} member */
function nodeBox(member) {
  const { node, shards, holes } = member;
  if (shards < 0) return machine(node, ...condition(member));
  if (holes <= 0) return machine(node, ...condition(member), muted(plural(shards, "shard")));
  return machine(
    node,
    ...condition(member),
    muted(`${number(shards)} of ${number(shards + holes)}`),
    h("progress", { value: shards, max: shards + holes, "aria-label": `Repair of ${node}` }),
  );
}

/** @param {Keeper} keeper */
function keeperBox({ keeper, reachable, holds }) {
  if (!reachable) return machine(keeper, "no answer", "bad");
  return holds ? machine(keeper, "ready", "good") : machine(keeper, "no share", "warn");
}
