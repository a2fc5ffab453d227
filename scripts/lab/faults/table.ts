/** Formats the state of a cluster as a table. */
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { columns } from "../../lib/columns.ts";
import type { Identity } from "../../local/members/identities.ts";
import type { Observation, ObservedNode } from "../../local/observation.ts";

/** Maximum length of a node's problem in the table. */
const troubleLengthMax = 70;
/** Maximum length of a problem that is printed below the table. */
const fullTroubleLengthMax = 1_000;
const headings = ["process", "role", "term", "leader", "commit", "health"];

/** Each member and the chain, before and after a fault. */
export function formatComparisonTable(before: Observation, after: Observation): string {
  const rows = before.nodes.flatMap((node) => {
    const nodeAfter = after.nodes.find(({ number }) => number === node.number);
    return [
      [nodeName(node.number), "before", ...toCells(node, before.nodes)],
      ["", "after", ...(nodeAfter === undefined ? ["has left"] : toCells(nodeAfter, after.nodes))],
    ];
  });
  const chain = [
    ["chain", "before", describeChain(before)],
    ["", "after", describeChain(after)],
  ];
  return indent([...columns([["member", "", ...headings], ...rows]), "", ...columns(chain)]);
}

/** One line per member. */
export function formatMemberTable({ nodes }: Observation): string {
  const rows = nodes.map((node) => [nodeName(node.number), ...toCells(node, nodes)]);
  return indent(columns([["member", ...headings], ...rows]));
}

/** One line per member, with its identity on the contract. @param identities by the members' URLs */
export function formatStatusTable(
  { nodes }: Observation,
  identities: ReadonlyMap<string, Identity>,
): string {
  const rows = nodes.map((node) => {
    const { tokenId = "-", wallet = "-", slot = "-" } = identities.get(node.url) ?? {};
    return [nodeName(node.number), tokenId, wallet, String(slot), ...toCells(node, nodes)];
  });
  return indent(columns([["member", "token", "wallet", "slot", ...headings], ...rows]));
}

export function describeChain({ head }: Observation): string {
  return head === null ? "unreachable" : `block ${head}`;
}

function indent(lines: readonly string[]): string {
  return lines.map((line) => `  ${line}`.trimEnd()).join("\n");
}

/**
 * Returns the full text of the problems that were truncated in the table, because the end of a message often says what
 * to do.
 */
export function formatLongProblems({ nodes }: Observation): readonly string[] {
  return nodes.flatMap(({ number, process, trouble }) =>
    process === "runs" && trouble !== null && trouble.length > troubleLengthMax
      ? [`  ${nodeName(number)}: ${printable(truncate(trouble, fullTroubleLengthMax))}`]
      : [],
  );
}

function toCells(node: ObservedNode, nodes: readonly ObservedNode[]): readonly string[] {
  const { process, status, trouble, marks } = node;
  const faultLabels = marks.length === 0 ? "" : ` (${marks.map(({ text }) => text).join(", ")})`;
  const health = process === "runs" ? (trouble ?? node.warning ?? "healthy") : "-";
  const leader = nodes.find(({ url }) => url === status?.leader?.endpoint);
  const leaderNote = status?.leader?.recorded === false ? " (not on the chain yet)" : "";
  return [
    process === "runs" ? "running" : process,
    status?.role ?? "-",
    String(status?.term ?? "-"),
    leader === undefined ? "-" : nodeName(leader.number) + leaderNote,
    String(status?.commitIndex ?? "-"),
    truncate(health, troubleLengthMax) + faultLabels,
  ];
}

function truncate(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1)}…`;
}
