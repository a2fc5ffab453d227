/** How a member serves a client's call: itself if it leads, otherwise through its leader. */

import {
  confirmedReadIndex,
  termToConfirm,
} from "../../../node/src/consensus/replication/reads.ts";
import type { CounterInput } from "../../../scripts/lab/chaos/judge/counterModel.ts";
import { encodeIncrement } from "../../support/counterCommand.ts";
import type { CallResult } from "../process/calls.ts";
import type { Process } from "../process/process.ts";
import { hasMadeUpLog } from "../world/host.ts";
import type { World } from "../world/world.ts";
import type { CallResponse, Submit } from "./client.ts";

type Call<Input, Output> = Parameters<Submit<Input, Output>>[0];
const clientSite = -1;

/** A service as members offer it to clients. */
export type ServiceAdapter<Input, Output> = {
  /** The request to the leader; null for calls that only read. */
  readonly request: (input: Input, key: string | null) => Uint8Array | null;
  readonly output: (input: Input, result: string) => Output;
  /** Reads what is committed at this member. */
  readonly read: (process: Process, input: Input) => Output;
};

export const counterAdapter: ServiceAdapter<CounterInput, number> = {
  request: (input, key) => (input.kind === "read" ? null : encodeIncrement(input.by, key)),
  output: (_input, result) => Number(result),
  read: ({ applied }) => applied.count(),
};

export function submitTo<Input, Output>(
  world: World,
  adapter: ServiceAdapter<Input, Output>,
): Submit<Input, Output> {
  return (call) => {
    const { network, hosts, random } = world;
    const host = hosts[call.site];
    // A process on a made-up log does respond, but only a receipt would show this. The simulation ignores its clients.
    const isReal = ({ disk, replica }: Process) =>
      host === undefined || !hasMadeUpLog(host, disk, replica());
    const processes = (host?.processes ?? []).filter(isReal);
    if (processes.length === 0) return;
    // Hosts may route clients to any process of the member.
    const process = random.pick(processes);
    const reply = (onResult: CallResponse<Output>) => {
      // It may have switched to a made-up log since the call.
      if (!isReal(process)) return;
      network.carryOnce({ from: call.site, to: clientSite, key: `${process.name}>client` }, () =>
        call.reply(onResult),
      );
    };
    network.carryOnce({ from: clientSite, to: call.site, key: `client>${process.name}` }, () => {
      if (process.alive() && !process.paused()) serve(world, adapter, process, { ...call, reply });
    });
  };
}

/**
 * Clients call the members that the contract lists. While there are faults, they also know other sites from before.
 */
export function listCallableSites({ hosts, calm, chain }: World): readonly number[] {
  const { roster } = chain.head();
  const open = hosts.filter(({ purpose, processes, member }) =>
    calm.now
      ? purpose !== "gone" && roster.members.some(({ id }) => id === member)
      : purpose === "serving" || purpose === "leaving" || processes.length > 0,
  );
  return (open.length > 0 ? open : hosts).map(({ site }) => site);
}

function serve<Input, Output>(
  world: World,
  adapter: ServiceAdapter<Input, Output>,
  process: Process,
  call: Call<Input, Output>,
): void {
  const onResult = (result: CallResult) => finish(adapter, process, call, result);
  const request = adapter.request(call.operation, call.key);
  if (process.replica().leadership?.stage === "active") {
    submitToLeader(process, request, onResult);
    return;
  }
  const leader = findLeader(world, process);
  if (leader === null) {
    call.reply({ kind: "declined" });
    return;
  }
  const { network } = world;
  const there = { from: process.site, to: leader.site, key: `${process.name}>${leader.name}` };
  const back = { from: leader.site, to: process.site, key: `${leader.name}>${process.name}` };
  const respond = (result: CallResult) =>
    network.carryOnce(back, () => process.alive() && onResult(result));
  const confirmedTerm =
    request === null ? termToConfirm(process.replica(), leader.boot) : undefined;
  network.carryOnce(there, () => {
    if (!leader.alive()) return;
    const ready = leader.paused()
      ? null
      : confirmedReadIndex(leader.replica(), process.boot, confirmedTerm);
    if (ready === null) submitToLeader(leader, request, respond);
    else respond({ kind: "readable", ...ready });
  });
}

function findLeader({ processOf }: World, process: Process): Process | null {
  const { following } = process.replica();
  if (following === null || !following.active) return null;
  return processOf.get(following.leader.bootKey) ?? null;
}

function submitToLeader(
  leader: Process,
  request: Uint8Array | null,
  onResult: (result: CallResult) => void,
): void {
  const ticket = leader.calls.open(onResult);
  if (request === null) leader.input({ kind: "read", tickets: [ticket] });
  else leader.input({ kind: "propose", wallMs: 0, commands: [{ ticket, payload: request }] });
}

/** Answers a read from the called member's own state, once it has applied enough entries. */
function finish<Input, Output>(
  adapter: ServiceAdapter<Input, Output>,
  process: Process,
  { operation, reply }: Call<Input, Output>,
  result: CallResult,
): void {
  switch (result.kind) {
    case "declined":
    case "refused":
      reply({ kind: result.kind });
      return;
    case "applied":
      reply({ ...result, kind: "value", value: adapter.output(operation, result.result) });
      return;
    case "readable":
      process.calls.whenApplied(result.index, () => {
        const value = adapter.read(process, operation);
        reply({ kind: "value", value, index: result.index, term: result.term });
      });
      return;
    default:
      result satisfies never;
  }
}
