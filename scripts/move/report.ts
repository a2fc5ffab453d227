/** Reports a move's progress, what the operator has to do, and what stays behind. */
import * as Value from "ox/Value";
import { shellWord } from "../lib/shellWord.ts";
import type { Access, Grant } from "./access.ts";
import type { MoveOptions } from "./cli.ts";
import type { Cluster, Unsettled } from "./cluster.ts";
import type { Governance } from "./governance.ts";
import { type KeyInventory, type Losses, recordKey } from "./keys.ts";
import { describeMethod, type MethodReport } from "./methodReport.ts";
import type { Copy } from "./record.ts";

export type MoveState = "blocked" | "ready" | "copied" | "changedDuringCopy" | "changedAfterCopy";

export type MoveFindings = {
  readonly state: MoveState;
  readonly old: Cluster;
  readonly next: Cluster;
  readonly unsettled: Unsettled;
  readonly governance: Governance | null;
  /** Whether the new members follow all the governance contracts that they should take over. */
  readonly isFollowed: boolean;
  /** The address of a timelock whose governance contracts the old members do not follow. */
  readonly unknownTimelock: string | null;
  /** The old cluster's content. */
  readonly keys: KeyInventory;
  readonly access: Access;
  /** The new cluster's keys that this run has overwritten, or that `--overwrite` would. */
  readonly losses: Losses;
  /** Keys that have changed in the old cluster since they were copied. */
  readonly lateKeys: readonly string[];
  /** Users and permissions that only the new cluster has. */
  readonly extraGrants: readonly Grant[];
  readonly copy: Copy;
};

const listedNamesMax = 10;

export function buildReport(findings: MoveFindings, options: MoveOptions) {
  const { state, old, next, access, copy, unsettled, governance, losses, lateKeys } = findings;
  const isUncopied = state === "blocked" || state === "ready";
  const method = describeMethod(findings, isUncopied);
  const toDo = isUncopied
    ? findBlockers(findings, options)
    : stepsAfterCopy(findings, method, options);
  const notes = [...method.notes, ...buildNotes(findings, options)];
  const { left } = method;
  const counts = {
    keys: method.keyCount,
    users: access.users.length,
    roles: access.roles.length,
  };
  const content = Object.entries(counts)
    .map(([name, count]) => `${name}: ${count}`)
    .join(", ");
  const verdict = isUncopied
    ? `Nothing was changed. To be copied: ${content}.`
    : `The old cluster has ${content}.`;
  const lines = [
    `From ${old.contract} to ${next.contract}. ${state === "copied" ? `Copied: ${content}.` : verdict}`,
    method.summary,
    ...formatSection(
      isUncopied ? "In the new cluster, --overwrite would:" : "In the new cluster, this run has:",
      formatLosses(losses, isUncopied),
    ),
    ...formatSection("Do this, then run the command again:", toDo),
    ...formatSection("Note:", notes),
    ...formatSection("This stays with the old cluster:", left),
  ];
  if (state === "copied" && toDo.length === 0) {
    lines.push(
      "",
      "Send the clients to the new cluster. Run this once more, and then stop the old one.",
    );
  }
  const text = lines.join("\n");
  return {
    state,
    method: copy.method,
    fallback: copy.fallback,
    ...counts,
    ...losses,
    lateKeys,
    unsettled,
    governance,
    toDo,
    notes,
    left,
    text,
  };
}

function formatLosses({ deleted, replaced }: Losses, isUncopied: boolean): readonly string[] {
  const formatLine = (verb: string, names: readonly string[]) =>
    names.length === 0
      ? []
      : [`${verb}${isUncopied ? "" : "d"} ${names.length} of its keys: ${formatList(names)}`];
  return [...formatLine("delete", deleted), ...formatLine("replace", replaced)];
}

/** The reasons why nothing may be copied yet. */
export function findBlockers(
  findings: Omit<MoveFindings, "state">,
  options: MoveOptions,
): readonly string[] {
  const { old, next, losses } = findings;
  const conflicts = [...losses.deleted, ...losses.replaced];
  const blockers = [...unsettledSteps(findings, options)];
  if (old.hasPermissions && !next.hasPermissions) {
    blockers.push(
      "Turn permissions on in the new cluster, or anybody could read the copied keys: `etcdctl user add root && etcdctl auth enable`.",
    );
  }
  if (conflicts.length > 0 && !options.overwrite) {
    blockers.push(
      `The new cluster has keys that the old one lacks, or whose values or leases differ: ${formatList(conflicts)}. If no client has written them there, add --overwrite, which deletes or replaces them.`,
    );
  }
  return blockers;
}

function unsettledSteps(
  { unsettled }: Pick<MoveFindings, "unsettled">,
  options: MoveOptions,
): readonly string[] {
  if (options.despiteUnsettled) return [];
  const { jobs, proposals } = unsettled;
  const steps = [
    jobs.length > 0 &&
      `Settle the jobs ${formatList(jobs)}, whose rewards only the old members can release: wait for them or \`job cancel\` them, then \`job settle\`.`,
    proposals.length > 0 &&
      `Let the proposals ${formatList(proposals)} end, which concern the old contracts: \`governance carry\` those that pass.`,
  ];
  return steps.flatMap((step) => (step === false ? [] : [`${step} Or add --despite-unsettled.`]));
}

function stepsAfterCopy(
  findings: MoveFindings,
  { retryStep }: MethodReport,
  options: MoveOptions,
): readonly string[] {
  const { state, old, next, governance, isFollowed, lateKeys } = findings;
  const lateChanges = lateKeys.length > 0 ? `keys: ${formatList(lateKeys)}` : "users or roles";
  const steps = [...unsettledSteps(findings, options)];
  if (state === "changedDuringCopy") {
    steps.push(`The old cluster was written to during the copy (${lateChanges}). ${retryStep}`);
  }
  if (state === "changedAfterCopy") {
    steps.push(
      `The old cluster was written to after the copy (${lateChanges}), and the new one lacks these writes. Stop its clients. If the new one has no clients yet, delete its key ${recordKey} and add --overwrite. Otherwise copy the keys by \`store save --prefix\` and \`store restore\`.`,
    );
  }
  if (governance !== null && !isFollowed) {
    steps.push(
      `Have the new members follow the governance of the old ones, whose timelock is ${governance.timelock}: \`governance 0x… --cluster ${next.url} --rpc …\`.`,
    );
  }
  for (const { user, role } of old.workloads) {
    if (next.workloads.some((each) => each.user === user && each.role === role)) continue;
    steps.push(
      `Give a workload its role again: \`workload ${user} --role ${shellWord(role)} --contract ${next.contract} --rpc …\`.`,
    );
  }
  if (governance?.isKept && old.owner === governance.timelock && next.owner !== old.owner) {
    steps.push(
      `Transfer the new contract to the governance timelock: its owner calls \`transferOwnership(${governance.timelock})\`, then \`governance propose --call ${next.contract} 'acceptOwnership()'\`.`,
    );
  }
  return steps;
}

function buildNotes(findings: MoveFindings, { despiteUnsettled }: MoveOptions): readonly string[] {
  const { old, copy, extraGrants, governance, unsettled, unknownTimelock } = findings;
  const { jobs, proposals } = unsettled;
  const { namesakes } = copy;
  const notes = [
    "Services and deployments get other secrets and wallets, as these derive from the app's key. While the old cluster runs, empty those wallets, hand over their roles (such as `setWriter` of a ReputationBook), and decrypt what those secrets encrypted.",
    namesakes.length > 0 &&
      `These users already existed in the new cluster, possibly from an earlier run. They keep their passwords there, and get the roles that they have in the old cluster: ${formatList(namesakes)}.`,
    extraGrants.length > 0 &&
      `A move revokes nothing, not even what an earlier run has copied. Only the new cluster has these, and keeps them: ${formatList(extraGrants.map(({ text }) => text))}.`,
    jobs.length > 0 &&
      `If the old members stop before these jobs are settled, their workers are not paid, and \`expire\` refunds their creators: ${formatList(jobs)}.`,
    despiteUnsettled &&
      proposals.length > 0 &&
      `These open proposals concern the old contracts, and will not reach the new ones: ${formatList(proposals)}.`,
    governance !== null && formatStakes(governance, findings.isFollowed),
    unknownTimelock !== null &&
      `The old contract belongs or is offered to the timelock ${unknownTimelock}. The members do not follow its governance, so its stakes and proposals were not checked. To include them, run \`governance 0x… --cluster ${old.url} --rpc …\` with the address in the deployment's record.`,
  ];
  return notes.filter((note) => note !== false);
}

function formatStakes(
  { isKept, staked, staking, coolDownDays }: Governance,
  isFollowed: boolean,
): string {
  const stakes = `${Value.formatEther(staked)} staked tokens`;
  const following = isFollowed
    ? "The new members follow the same governance:"
    : "Once the new members follow the same governance,";
  return isKept
    ? `${following} voting tokens and the ${stakes} stay valid. The new job book has no fee until it is set.`
    : `The ${stakes} in ${staking} have no vote in the new cluster, which has another governance or chain. Their holders get them back by \`governance unstake\`, and \`withdraw\` ${coolDownDays} days later; neither needs the old members.`;
}

function formatSection(heading: string, items: readonly string[]): readonly string[] {
  return items.length === 0 ? [] : ["", heading, ...items.map((item) => `  - ${item}`)];
}

function formatList(names: readonly string[]): string {
  const remainder =
    names.length > listedNamesMax ? ` and ${names.length - listedNamesMax} more` : "";
  return `${names.slice(0, listedNamesMax).join(", ")}${remainder}`;
}
