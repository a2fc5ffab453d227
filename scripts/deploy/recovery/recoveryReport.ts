/** The texts of `deploy --recover`. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import type { RecoveryPlan } from "../../backup/planRecovery.ts";
import { membershipReader } from "../../contracts/membership.ts";
import type { NamedToken } from "../../contracts/namedTokens.ts";
import type { Address, Deployment, UnfinishedRecovery } from "../../deploymentState/deployment.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { fetchMemberState } from "../cvms/memberState.ts";
import type { DeployOptions } from "../options.ts";
import { findLiveTokens, listRevocations, listSeats } from "../plan/invitations.ts";
import type { DesiredState } from "../plan/planTypes.ts";
import type { Run } from "../run.ts";
import type { RecoveryRun } from "./recoveryFolder.ts";

export async function printRecoveryPlan(
  rpc: Endpoint,
  contract: Address,
  { number, source, losses }: RecoveryPlan,
  { holder, expirySeconds }: UnfinishedRecovery,
): Promise<void> {
  const expiry = new Date(expirySeconds * 1_000).toISOString();
  printLine(`Recovery ${number} takes ${contract} back to ${source.description}.`);
  for (const loss of losses) printLine(`  ${loss}`);
  printLine(
    `The declaration is valid until ${expiry}. ${holder} gets the new tokens, and lends them to the members.\n`,
  );
  const { serving, responding } = await probeMembers(rpc, contract);
  if (serving !== undefined) {
    printError(
      `warning: the old cluster still serves, at ${serving}. A recovery ends it, and loses its writes since the backup: ` +
        "replace lost members with --remove instead, or take a new backup first",
    );
  } else if (responding !== undefined) {
    printError(
      `warning: the old member at ${responding} still responds, and may have a newer state: ` +
        "unless this file is from its `dstack-cluster backup --last-signed`, take that one, as in docs/operate/recover.md. Then stop its CVM",
    );
  }
}

/** The operator may have meant to go on with an interrupted recovery, and named the wrong file. */
export function warnOfUnfinished(recorded: Deployment["recovery"], ticketHash: string): void {
  if (recorded?.unfinished === undefined || recorded.unfinished.ticketHash === ticketHash) return;
  printError(
    `warning: recovery ${recorded.number} is not finished, and was begun with another backup, which may be newer: ` +
      "to finish it instead, stop here, and pass that file to --recover",
  );
}

/** @param others the live tokens of other holders, which the recovery makes void */
export function printSeats(
  deployment: Pick<Deployment, "invited">,
  others: readonly NamedToken[],
): void {
  const seats = listSeats(deployment);
  for (const [name, { holder }] of seats)
    printLine(
      `The invited holder ${holder} gets a new token ${name}, and runs \`join\` afterwards.`,
    );
  const newHolders = seats
    .filter(([name]) => findLiveTokens(others, name).length === 0)
    .map(([, { holder }]) => holder);
  const revoked = listRevocations(deployment, others);
  for (const { id, name, holder } of others.filter((token) => !revoked.includes(token))) {
    const seat = seats.find(([seatName]) => seatName === name);
    if (seat?.[1].holder === holder) continue;
    // An invitation under a new name stands in for one token of its holder.
    const at = seat === undefined ? newHolders.indexOf(holder as Address) : -1;
    if (at >= 0) {
      newHolders.splice(at, 1);
      continue;
    }
    printError(
      `warning: token ${id} of ${holder} becomes void, and that holder gets no new one for it. ` +
        `To keep the seat, add --invite ${seat?.[0] ?? "NAME"}=${holder},0xDEVICE before the declaration is scheduled, or after the recovery`,
    );
  }
}

/** It fails unless the cluster serves, so that no script takes a second loss for repaired. */
export async function describeFinished(
  { rpc, options }: Run,
  { contract, recovery, hosting }: DesiredState["deployment"],
  identity: string | undefined,
): Promise<Result> {
  const { number = 0 } = recovery ?? {};
  const isServing = (await probeMembers(rpc, contract)).serving !== undefined;
  const lines = [
    `Nothing was changed: recovery ${number} has used this backup already, and ${isServing ? "the cluster" : "no member"} serves.`,
    ...(isServing || hosting !== undefined
      ? []
      : formatRestoreHint(options, { identity }, contract)),
    `To roll the cluster back to it once more, pass --recovery-number ${number + 1}.`,
  ];
  return {
    exitCode: isServing ? exitCodes.success : exitCodes.failure,
    document: { contract, recovery: { number, wasFinished: true, isServing } },
    text: lines.join("\n"),
  };
}

/** For a cluster that is deployed by hand. */
export function formatRestoreHint(
  { recover = "FILE" }: DeployOptions,
  { identity }: Pick<RecoveryRun, "identity">,
  contract: Address,
): readonly string[] {
  const key = identity === undefined ? "" : ` -i ${shellWord(identity)}`;
  return [
    "The new members serve nobody until the backup is restored.",
    "Once they have all registered, `verify` still fails, but prints the URL and the pin for `restore`:",
    `  npx dstack-cluster verify ${contract} --rpc …`,
    `  npx dstack-cluster restore ${shellWord(recover)}${key} --url … --pin …`,
  ];
}

export function recoveryToJson({ recovery }: Run): object {
  if (recovery === undefined) return {};
  const { plan, deployment } = recovery;
  const { revision } = plan.source.request;
  return { recovery: { number: deployment.recovery?.number, revision, losses: plan.losses } };
}

/** @returns the URLs of one member that serves, and of one that responds */
async function probeMembers(rpc: Endpoint, contract: Address) {
  const { members } = await membershipReader(rpc, contract).membership();
  const states = await Promise.all(
    members.map(async ({ endpoint }) => ({
      url: printable(endpoint),
      ...(await fetchMemberState(endpoint)),
    })),
  );
  return {
    serving: states.find(({ problem }) => problem === null)?.url,
    responding: states.find(({ wallet }) => wallet !== null)?.url,
  };
}
