/**
 * `dstack-cluster/contracts`: declares a contract in a service's code, so that the image's hash covers its address, its ABI and
 * how long its events must be confirmed. The service reads the chain by its own daemon and reports, so it needs no other service,
 * and no route can change what it follows.
 */
import * as AbiConstructor from "ox/AbiConstructor";
import * as AbiFunction from "ox/AbiFunction";
import * as Addresses from "ox/Address";
import type {
  Abi,
  Address,
  ContractConstructorArgs,
  ContractEventArgsFromTopics,
  ContractEventName,
  ContractFunctionArgs,
  ContractFunctionName,
} from "viem";
import { isEffectPending } from "../../framework/context.ts";
import { requireSynchronous } from "../../framework/executeCommand.ts";
import { requireKnownOptions } from "../../framework/knownOptions.ts";
import { hasPrivateFields } from "../../framework/privateTables.ts";
import { refuse } from "../../framework/refusal.ts";
import {
  type AnyService,
  type Chain,
  type EffectContext,
  type Fields,
  type Mined,
  type Outgoing,
  type Service,
  type TimerContext,
  z,
} from "../../framework/service.ts";
import { createLogDecoder, eventsByTopic } from "../events/abi.ts";
import type { Log } from "../events/seals.ts";
import { type Followed, followContract } from "./daemon.ts";
import { deliverLogs, logsSchema, rewind } from "./deliver.ts";
import {
  type ContractTables,
  contractTables,
  type Declared,
  locateContract,
  privateContractTables,
} from "./tables.ts";

export type ContractOptions<ContractAbi extends Abi> = {
  readonly abi: ContractAbi;
  /** Where the contract is, by chain id. Its events are read from `startBlock` on; by default from the first block. */
  readonly chains?: Readonly<
    Record<number, { readonly address: string; readonly startBlock?: number }>
  >;
  /** On any other chain, the service deploys this code from its own wallet, once. */
  readonly bytecode?: string;
  /** Returns the constructor's arguments, given the service's wallet, and the cluster's chain and membership contract. */
  readonly args?: (
    cluster: Chain & { readonly contract: Address; readonly wallet: Address },
  ) => ContractConstructorArgs<ContractAbi>;
  /** Handle an event once it has this many blocks, counting its own. By default its block must be final. */
  readonly confirmations?: number;
};

type CommandContext = Pick<TimerContext<Record<never, never>, unknown>, "cluster" | "run">;
type Changing = "nonpayable" | "payable";

export type Contract<ContractAbi extends Abi, Tables extends Fields> = {
  readonly abi: ContractAbi;
  /** Declares the handler of an event. It runs like a command, once for each event, in the chain's order. */
  on<Name extends ContractEventName<ContractAbi>>(
    event: Name,
    handle: (
      context: Omit<TimerContext<Tables, null>, "input">,
      args: ContractEventArgsFromTopics<ContractAbi, Name>,
      log: Pick<Log, "block" | "transaction" | "logIndex">,
    ) => void,
  ): void;
  /** Calls a function from the service's wallet, once this command is committed. @returns the id of the effect */
  call<Name extends ContractFunctionName<ContractAbi, Changing>>(
    context: CommandContext,
    functionName: Name,
    args: ContractFunctionArgs<ContractAbi, Changing, Name>,
    options?: { readonly value?: bigint; readonly isRepeatable?: boolean },
  ): string;
  /** In lower case; undefined until the contract is deployed. */
  address(
    context: Pick<CommandContext, "cluster"> | { readonly chain: Chain },
  ): Address | undefined;
};

type OwnService = Service<typeof contractTables>;
type Handler = (context: object, args: unknown, log: object) => unknown;

/** @throws Error if the declaration is invalid */
export function contract<const ContractAbi extends Abi, Tables extends Fields>(
  definition: Service<Tables>,
  name: string,
  options: ContractOptions<ContractAbi>,
): Contract<ContractAbi, Tables> {
  const { abi, bytecode, confirmations } = options;
  const own = definition as unknown as OwnService;
  const declared: Declared = {
    service: own.name,
    name,
    places: parseOptions(own, name, options),
    events: {},
  };
  const handlers = new Map<string, Handler>();
  const reports = {
    deploy: declareDeployment(own, declared, options),
    logs: own.report(`${name}.logs`, logsSchema, (context) =>
      deliverLogs(declared, context, createLogHandler(declared, handlers, context)),
    ),
    rewind: own.report(`${name}.rewind`, z.string(), (context) => rewind(declared, context)),
  };
  const send = own.effect(`${name}.call`, callSchema, transactUntilSuccess);
  const followed = { ...declared, hasBytecode: !!bytecode, confirmations, reports };
  own.daemon(`contract ${name}`, (at) => followContract(followed, at));
  const built: Contract<ContractAbi, Tables> = {
    abi,
    on(event, handle) {
      const items = abi.filter((item) => item.type === "event" && item.name === event);
      const events = eventsByTopic(items);
      if (Object.keys(events).length === 0)
        throw new Error(`the ABI of ${name} has no event ${event}, or only an anonymous one`);
      if (handlers.has(event)) throw new Error(`${name} has two handlers for ${event}`);
      Object.assign(declared.events, events);
      const inputs = items.flatMap((item) => ("inputs" in item ? [item.inputs] : []))[0] ?? [];
      handlers.set(event, (context, args, log) => {
        // As in viem, the arguments are a list unless all have names.
        const list = inputs.map((input, index) => Object(args)[input.name || index]);
        return (handle as Handler)(context, inputs.every((input) => input.name) ? args : list, log);
      });
    },
    call(context, functionName, args, callOptions = {}) {
      requireKnownOptions(`a call of ${name}`, callOptions, ["value", "isRepeatable"]);
      const { value = 0n, isRepeatable = false } = callOptions;
      const to = built.address(context);
      const detail = bytecode
        ? `the contract ${name} is not deployed yet: \`doctor\` says why`
        : `the contract ${name} has no address on chain ${context.cluster.chainId}: expected one in chains, or bytecode`;
      // A temporary refusal would hold up a private service's later commands, including the one that records the deployment.
      if (to === undefined) refuse(409, "contract.undeployed", { detail });
      const values = args as readonly unknown[];
      const item = AbiFunction.fromAbi(abi as Abi, functionName as string, { args: values });
      const data = AbiFunction.encodeData(item, values);
      return context.run(send, { to, data, value: String(value), isRepeatable });
    },
    address(context) {
      const { chainId } = "cluster" in context ? context.cluster : context.chain;
      return locateContract(declared, context as unknown as ContractTables, chainId)
        ?.address as Address;
    },
  };
  Object.assign(own, {
    fields: { ...own.fields, ...(hasPrivateFields(own) ? privateContractTables : contractTables) },
    contracts: new Map([...listContracts(own), [built, followed]]),
  });
  return built;
}

/** By the results of `contract`. */
export function listContracts(service: AnyService): ReadonlyMap<object, Followed> {
  return "contracts" in service ? (service.contracts as Map<object, Followed>) : new Map();
}

const optionsSchema = z.strictObject({
  abi: z.array(z.looseObject({}, "expected an item of a JSON ABI; viem's parseAbi converts texts")),
  chains: z
    .record(
      z.string().regex(/^[1-9]\d*$/),
      z.strictObject({
        address: z
          .string()
          .refine(Addresses.validate, "expected an address with a right checksum, or in lower case")
          .toLowerCase(),
        startBlock: z.int().min(0).default(0),
      }),
    )
    .default({}),
  bytecode: z
    .string()
    .regex(/^0x(?:[0-9a-fA-F]{2})+$/, "expected 0x and hex digits")
    .optional(),
  args: z.function().optional(),
  confirmations: z.int().min(1).optional(),
});

function parseOptions(service: AnyService, name: string, options: unknown): Declared["places"] {
  const fail = (reason: string) => new Error(`${service.name}: the contract ${name}: ${reason}`);
  const { data, error } = optionsSchema.safeParse(options);
  if (error !== undefined) throw fail(z.prettifyError(error));
  const places = new Map(Object.entries(data.chains).map(([id, place]) => [Number(id), place]));
  if (places.size === 0 && data.bytecode === undefined) throw fail("expected chains or bytecode");
  for (const other of listContracts(service).values()) {
    if ([...places].some(([id, { address }]) => other.places.get(id)?.address === address))
      throw fail(`it has the address of ${other.name}: expected one declaration with both ABIs`);
  }
  const taken = Object.keys(contractTables).find((field) => field in service.fields);
  if (taken !== undefined && listContracts(service).size === 0)
    throw fail(`it needs the name of the table ${taken}`);
  return places;
}

function createLogHandler(
  { events }: Declared,
  handlers: ReadonlyMap<string, Handler>,
  context: object,
): (log: Log) => void {
  const decode = createLogDecoder(events, BigInt);
  return ({ block, transaction, logIndex, ...log }) => {
    const { name, args, mismatch } = decode(log);
    if (args === null)
      throw new Error(`${name} in ${transaction} does not fit the ABI: ${mismatch}`);
    requireSynchronous(handlers.get(name)?.(context, args, { block, transaction, logIndex }), name);
  };
}

function declareDeployment<ContractAbi extends Abi>(
  service: OwnService,
  declared: Declared,
  { abi, bytecode, args }: ContractOptions<ContractAbi>,
): Followed["reports"]["deploy"] {
  const { name } = declared;
  const deploy = service.effect(
    `${name}.deploy`,
    z.object({ contract: z.string(), chainId: z.int() }),
    async (cluster, context) => {
      if (bytecode === undefined) throw new Error(`this version has no bytecode for ${name}`);
      const item = abi.find(({ type }) => type === "constructor") ?? { inputs: [] };
      const given = { ...cluster, wallet: await context.wallet() };
      const values = { bytecode, args: args?.(given as never) ?? [] };
      const data = AbiConstructor.encode(item as AbiConstructor.AbiConstructor, values as never);
      const mined = await transactUntilSuccess({ to: null, data }, context);
      return { address: String(mined.contractAddress), startBlock: mined.block };
    },
    ({ contractDeployments, cluster, result }) =>
      contractDeployments.set(`${cluster.chainId}/${name}`, result),
  );
  return service.report(`${name}.deploy`, z.null(), (context) => {
    const { chainId, contract } = context.cluster;
    const stored = context.contractDeployments.get(`${chainId}/${name}`);
    if (locateContract(declared, context, chainId) !== undefined) return;
    // Root may have dropped the effect, which is possible only until it has signed.
    if (stored !== undefined && "effect" in stored && isEffectPending(context, stored.effect))
      return;
    const effect = context.run(deploy, { chainId, contract });
    context.contractDeployments.set(`${chainId}/${name}`, { effect });
  });
}

const callSchema = z.object({
  to: z.string(),
  data: z.string(),
  value: z.string(),
  isRepeatable: z.boolean(),
});

/**
 * A transaction is simulated first, so it rarely reverts. A contract that always does must not empty the wallet, so a call
 * may send three transactions, and one more after 1, 3, 7, 15, … hours. Each attempt first gets the earlier outcomes again.
 */
async function transactUntilSuccess(
  outgoing: Outgoing,
  { transact, ageMs }: EffectContext,
): Promise<Mined> {
  const transactionsMax = 3 + Math.floor(Math.log2(1 + ageMs / 3_600_000));
  for (let count = 1; ; count += 1) {
    const mined = await transact(outgoing);
    if (mined.succeeded) return mined;
    if (count === transactionsMax)
      throw new Error(`it was reverted ${count} times, last in ${mined.hash}`);
  }
}
