/** The declared contracts of an in-memory cluster. Their events reach the handlers by the same reports as in a cluster. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import type { Abi, ContractEventArgsFromTopics, ContractEventName } from "viem";
import type { AnyService } from "../framework/anyService.ts";
import { toRequest } from "../framework/command.ts";
import type { Command } from "../framework/commandTypes.ts";
import { bindReadOnlyTables } from "../framework/readOnlyTables.ts";
import { decodeData } from "../lib/abiDecoding.ts";
import { listContracts } from "../services/contracts/library.ts";
import { type ContractTables, readProgress } from "../services/contracts/tables.ts";
import { isHashedInTopic } from "../services/events/abi.ts";
import type { Log } from "../services/events/seals.ts";
import { encodeRequest } from "../stateMachine/request.ts";
import type { Surroundings } from "./memberContext.ts";

export type InMemoryContracts = {
  /**
   * Mines an event of a declared contract, and runs its handler.
   * @throws the handler's exception. As in a cluster, the event then blocks later ones, and `emit` and `advance` retry it
   */
  emit<ContractAbi extends Abi, Name extends ContractEventName<ContractAbi>>(
    contract: { readonly abi: ContractAbi },
    event: Name,
    args: NoInfer<ContractEventArgsFromTopics<ContractAbi, Name>>,
  ): void;
  /** The calls that a declared contract has received from `carryOutEffects`. Only those that send ether have a `value`. */
  calls(contract: { readonly abi: Abi }): readonly ContractCall[];
};

type ContractCall = {
  readonly functionName: string;
  readonly args: readonly unknown[];
  readonly value?: bigint;
};

export function createContracts(
  services: readonly AnyService[],
  { leader, cluster }: Surroundings,
): InMemoryContracts & { deploy(): void; deliver(): void } {
  const declared = services.flatMap((service) =>
    [...listContracts(service)].map(([contract, followed]) => ({ service, contract, followed })),
  );
  /** Each has its own block. */
  const logs: (Log & { readonly address: string; readonly timestamp: number })[] = [];
  type Entry = (typeof declared)[number];

  function execute({ service }: Entry, command: Command, caller: string | null): void {
    leader().execute(encodeRequest(toRequest(service, command, { caller, idempotencyKey: null })));
    if (leader().failures.length > 0) throw leader().failures[0];
  }

  function read({ service, followed }: Entry) {
    const { store, at } = leader().localStore();
    const tables = bindReadOnlyTables(service, store, at) as ContractTables;
    return readProgress(followed, tables, cluster().chainId);
  }

  function locate(contract: object) {
    const entry = declared.find((each) => each.contract === contract);
    const progress = entry && read(entry);
    if (!progress) throw new Error("none of these services declares the contract");
    return progress;
  }

  /** @returns whether the position has moved */
  function deliverNext(entry: Entry): boolean {
    const { key = "", address, positions, cursor } = read(entry) ?? {};
    const log = logs.find(
      (each) =>
        each.address === address &&
        positions?.has(each.topics[0] ?? "") &&
        each.block > (cursor?.block ?? 0),
    );
    if (log === undefined) return false;
    const blocks = [{ block: log.block, hash: log.blockHash, timestamp: log.timestamp }];
    const command = [
      "report",
      entry.followed.reports.logs.report,
      { key, blocks, logs: [log] },
    ] as const;
    for (const member of cluster().members.slice(0, -1)) execute(entry, command, member);
    return read(entry)?.key !== key;
  }

  function deliver(): void {
    for (const entry of declared) while (deliverNext(entry));
  }

  return {
    deliver,
    /** Gives an address to each contract that lacks one, without a transaction. */
    deploy() {
      for (const entry of declared.filter((each) => read(each) === null)) {
        const { service, name, reports } = entry.followed;
        execute(entry, ["report", reports.deploy.report, null], cluster().members[0] ?? null);
        const address = Hex.slice(Hash.keccak256(Hex.fromString(`${service}/${name}`)), 12);
        const id = leader().listDuties("effect").at(-1)?.id ?? "";
        execute(entry, ["effect", id, { address, startBlock: 0 }], null);
      }
    },
    emit(contract, event, args) {
      const { address, startBlock } = locate(contract);
      const block = Math.max(startBlock, (logs.at(-1)?.block ?? 0) + 1);
      const hash = Hex.fromNumber(block, { size: 32 });
      const place = { block, blockHash: hash, transaction: hash, logIndex: 0 };
      const timestamp = Math.floor(leader().clock.nowMs / 1_000);
      logs.push({ address, timestamp, ...place, ...encodeLog(contract.abi, event, Object(args)) });
      deliver();
    },
    calls(contract) {
      const { address } = locate(contract);
      const sent = leader().chain.transactions.filter(({ to }) => to?.toLowerCase() === address);
      return sent.map(({ data = "0x", value = "0" }) => {
        const item = AbiFunction.fromAbi(contract.abi, data as Hex.Hex);
        const args = (decodeData(item, data as Hex.Hex) ?? []) as readonly unknown[];
        return { functionName: item.name, args, ...(value !== "0" && { value: BigInt(value) }) };
      });
    },
  };
}

/** An indexed string, list or tuple is given as its hash, which is all that a handler gets of it. */
function encodeLog(abi: Abi, name: string, args: Readonly<Record<string, unknown>>) {
  const event = AbiEvent.fromAbi(abi, name);
  const inputs = event.inputs.map((input, index) => {
    const value = Array.isArray(args) ? args[index] : args[input.name ?? ""];
    if (value === undefined) throw new Error(`${name} lacks its argument ${input.name || index}`);
    return { input, value };
  });
  const encode = (parts: typeof inputs) =>
    AbiParameters.encode(
      parts.map(({ input }) => input),
      parts.map(({ value }) => value),
    );
  const topics = inputs
    .filter(({ input }) => input.indexed)
    .map((part) => (isHashedInTopic(part.input) ? String(part.value) : encode([part])));
  const data = inputs.filter(({ input }) => !input.indexed);
  return {
    topics: [AbiEvent.getSelector(event), ...topics],
    data: data.length === 0 ? "0x" : encode(data),
  };
}
