/**
 * Turns the steps that a plain timelock has to send into one operation of that timelock.
 *
 * The operation's id follows from its calls, so a command that is run again finds it on the chain. The first run
 * schedules it, and a run after the delay executes it.
 */
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { isPlainTimelock, type TimelockTerms } from "../../contracts/plainTimelock.ts";
import { timelockControllerAbi as abi } from "../../contracts/timelockController.ts";
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";
import { formatDelay } from "../../lib/duration.ts";
import { createViemActions } from "../../lib/viem.ts";
import { findNextBatch } from "../../verify/timelock/findOperations.ts";
import { computeBatchId, doneMark, toBatch, zeroWord } from "../../verify/timelock/operationId.ts";
import type { Step } from "../plan/planTypes.ts";
import { gasLimits } from "./gas.ts";

/** As it was before the command sent anything. `--json` prints this type. */
export type TimelockOperation = {
  readonly address: Address;
  readonly id: Bytes32;
  readonly state: "unscheduled" | "waiting" | "ready";
  readonly delaySeconds: number;
  /** In ISO 8601, by the chain's clock; null until it is scheduled. */
  readonly readyAt: string | null;
  readonly calls: readonly Pick<Step, "what" | "to" | "data">[];
};

export type RoutedSteps = {
  readonly steps: readonly Step[];
  /** null if no step needs a timelock. */
  readonly operation: TimelockOperation | null;
};

/** A timelock that one of the steps creates. */
export type NewTimelock = TimelockTerms & { readonly address: Address };

type Status = Omit<TimelockOperation, "address" | "id" | "calls"> & {
  readonly salt: Bytes32;
  readonly isProposer: boolean;
};

const schedule = AbiFunction.fromAbi(abi, "scheduleBatch");
const execute = AbiFunction.fromAbi(abi, "executeBatch");
const proposerRole = Hash.keccak256(Hex.fromString("PROPOSER_ROLE"));

/** The operation comes last, because its calls may need a contract that another step creates. */
export async function routeThroughTimelock(
  rpc: Endpoint,
  steps: readonly Step[],
  signer: Address | null,
  newTimelock: NewTimelock | null = null,
): Promise<RoutedSteps> {
  const timelocks = await findTimelocks(rpc, steps, newTimelock);
  // If one timelock hands the contract to another, the second acts in a later run.
  const [address] = timelocks;
  if (address === undefined) return { steps, operation: null };
  const calls = steps.filter(({ by }) => by === address);
  const status =
    address === newTimelock?.address
      ? predictStatus(newTimelock, signer)
      : await readStatus(rpc, address, calls, signer);
  const { state, delaySeconds, readyAt, salt } = status;
  const otherSteps = steps.filter(({ by }) => !timelocks.some((timelock) => timelock === by));
  return {
    steps: [...otherSteps, ...planOperation(address, calls, status, signer)],
    operation: {
      address,
      id: computeBatchId(calls, salt),
      state,
      delaySeconds,
      readyAt,
      calls: calls.map(({ what, to, data }) => ({ what, to, data })),
    },
  };
}

/** For a dry run, and for the field `later` of `--json`. @returns no lines if the operation is ready */
export function formatOperation(
  operation: TimelockOperation | null,
  signer = "any signer",
): readonly string[] {
  if (operation === null || operation.state === "ready") return [];
  const { address, id, delaySeconds, readyAt, calls } = operation;
  const when =
    readyAt === null
      ? `${formatDelay(delaySeconds)} after the multisig's call`
      : `after ${readyAt}`;
  return [
    `The timelock ${address} delays this operation:`,
    ...calls.map(({ what }) => `  ${what}`),
    `To execute it, run this command again ${when}, with ${signer}.`,
    `To withdraw it, the multisig calls cancel(${id}) of the timelock.`,
  ];
}

/** @returns from when the operation can be executed; null if it is not scheduled, or was executed */
export async function readReadySeconds(
  rpc: Endpoint,
  { address, id }: Pick<TimelockOperation, "address" | "id">,
): Promise<number | null> {
  const read = { address, abi, functionName: "getTimestamp", args: [id] } as const;
  const seconds = await createViemActions(rpc).readContract(read);
  return seconds > doneMark ? Number(seconds) : null;
}

async function findTimelocks(
  rpc: Endpoint,
  steps: readonly Step[],
  newTimelock: NewTimelock | null,
): Promise<readonly Address[]> {
  const { getCode } = createViemActions(rpc);
  const timelocks: Address[] = [];
  for (const address of new Set(steps.map(({ by }) => by))) {
    if (!Hex.validate(address)) continue;
    if (address === newTimelock?.address || isPlainTimelock(await getCode({ address })))
      timelocks.push(address);
  }
  return timelocks;
}

function predictStatus({ multisig, delaySeconds }: NewTimelock, signer: Address | null): Status {
  return {
    state: "unscheduled",
    delaySeconds,
    readyAt: null,
    salt: zeroWord,
    isProposer: signer === multisig,
  };
}

async function readStatus(
  rpc: Endpoint,
  address: Address,
  calls: readonly Step[],
  signer: Address | null,
): Promise<Status> {
  const { readContract, getBlock } = createViemActions(rpc);
  const timelock = { address, abi };
  const delaySeconds = Number(await readContract({ ...timelock, functionName: "getMinDelay" }));
  const isProposer =
    signer !== null &&
    (await readContract({ ...timelock, functionName: "hasRole", args: [proposerRole, signer] }));
  const { salt, readySeconds } = await findNextBatch(rpc, address, calls);
  const known = { delaySeconds, salt, isProposer };
  if (readySeconds === 0n) return { ...known, state: "unscheduled", readyAt: null };
  const state = (await getBlock()).timestamp < readySeconds ? "waiting" : "ready";
  return { ...known, state, readyAt: new Date(Number(readySeconds) * 1_000).toISOString() };
}

function planOperation(
  to: Address,
  calls: readonly Step[],
  { state, salt, delaySeconds, isProposer }: Status,
  signer: Address | null,
): readonly Step[] {
  if (state === "waiting") return [];
  const summary = calls.map(({ what }) => what).join("; ");
  const batch = toBatch(calls, salt);
  const gas = gasLimits.timelockOperation + gasLimits.timelockCall * BigInt(calls.length);
  if (state === "ready") {
    const data = AbiFunction.encodeData(execute, batch);
    const totalGas = calls.reduce((sum, call) => sum + call.gas, gas);
    return [
      {
        what: `execute in the timelock: ${summary}`,
        by: "anyone",
        to,
        data,
        value: 0n,
        gas: totalGas,
      },
    ];
  }
  const data = AbiFunction.encodeData(schedule, [...batch, BigInt(delaySeconds)]);
  const by = isProposer && signer !== null ? signer : "the timelock's multisig";
  return [{ what: `schedule in the timelock: ${summary}`, by, to, data, value: 0n, gas }];
}
