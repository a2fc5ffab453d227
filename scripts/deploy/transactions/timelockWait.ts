/** How every command ends while its calls wait for a multisig's timelock: with the call to send, the time and the next command. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import type { Result } from "../../lib/command.ts";
import { formatDelay } from "../../lib/duration.ts";
import { repeatCommand } from "../../lib/repeatCommand.ts";
import type { Step } from "../plan/planTypes.ts";
import { formatCall } from "./report.ts";
import { readReadySeconds, type TimelockOperation } from "./timelockSteps.ts";

/** As it is after the command has sent what it could. `--json` prints this type as `waiting`, with the next `command`. */
export type TimelockWait = Omit<TimelockOperation, "address" | "state"> & {
  readonly timelock: Address;
  readonly state: "unscheduled" | "waiting";
  /** What the multisig has to send; null once the operation is scheduled. */
  readonly call: Pick<Step, "what" | "to" | "data"> | null;
  /** The account that must run the next command; null if any may. */
  readonly signer: Address | null;
};

/**
 * @param unsentSteps the result of `sendSteps`
 * @returns null if nothing waits
 */
export async function findTimelockWait(
  rpc: Endpoint,
  operation: TimelockOperation | null,
  unsentSteps: readonly Step[],
  signer: Address | null = null,
): Promise<TimelockWait | null> {
  if (operation === null || operation.state === "ready") return null;
  const { address: timelock, id, delaySeconds, calls } = operation;
  const known = { timelock, id, delaySeconds, calls, signer };
  const step = unsentSteps.find(({ by }) => by === "the timelock's multisig");
  if (step !== undefined) {
    const { what, to, data } = step;
    return { ...known, state: "unscheduled", call: { what, to, data }, readyAt: null };
  }
  const readyAt = operation.readyAt ?? (await readReadyAt(rpc, operation));
  return { ...known, state: "waiting", call: null, readyAt };
}

/**
 * The exit code and the document's other fields stay as they are.
 *
 * @param hasFailed whether something has gone wrong besides the wait
 */
export function withTimelockWait(
  result: Result,
  wait: TimelockWait | null,
  { hasFailed = false } = {},
): Result {
  if (wait === null) return result;
  return {
    ...result,
    document: { ...result.document, waiting: wait },
    isOnlyWaiting: !hasFailed,
    closing(args) {
      // The same command would start another rehearsal, on another contract.
      const command = args.includes("--rehearse") ? null : repeatCommand(args, process.env);
      return { text: formatWait(wait, command), document: { waiting: { ...wait, command } } };
    },
  };
}

/** A governance's timelock takes calls only from a vote, so the proposal stands in place of the call and the time. */
export function withVoteWait(result: Result, proposal: readonly string[]): Result {
  return {
    ...result,
    isOnlyWaiting: true,
    closing: (args) => ({
      text: [...proposal, `  ${repeatCommand(args, process.env)}`].join("\n"),
      document: {},
    }),
  };
}

/** @returns no lines if the multisig has nothing to send */
export function formatMultisigCall(wait: TimelockWait | null): readonly string[] {
  if (wait === null || wait.call === null) return [];
  return ["To be sent by the timelock's multisig:", formatCall({ ...wait.call, value: 0n }), ""];
}

/** For an operation that the signer has just scheduled. If the endpoint cannot show it yet, the delay is printed instead. */
async function readReadyAt(rpc: Endpoint, operation: TimelockOperation): Promise<string | null> {
  const seconds = await readReadySeconds(rpc, operation).catch(() => null);
  return seconds === null ? null : new Date(seconds * 1_000).toISOString();
}

function formatWait(wait: TimelockWait, command: string | null): string {
  const { timelock, id, calls, delaySeconds, readyAt, signer } = wait;
  const when =
    readyAt === null
      ? `${formatDelay(delaySeconds)} after the multisig's call`
      : `After ${readyAt}`;
  const account = signer === null ? "any account" : `the account ${signer}`;
  return [
    "",
    `Waiting for the timelock ${timelock}, which delays this operation:`,
    ...calls.map(({ what }) => `  ${what}`),
    `To withdraw it, the multisig calls cancel(${id}) of the timelock.`,
    "",
    ...formatMultisigCall(wait),
    command === null
      ? `${when}, a real deployment would go on with the same command.`
      : `${when}, run this with ${account}:\n  ${command}`,
  ].join("\n");
}
