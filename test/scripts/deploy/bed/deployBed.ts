/**
 * Runs whole `deploy --phala` commands in the test's process: against real contracts on anvil, the simulated Phala Cloud,
 * and the model members of members.ts. Commands get no network but loopback.
 */
import assert from "node:assert";
import { join } from "node:path";
import type { Hono } from "hono";
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, expect, vi } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { readRecoveries } from "../../../../node/src/chain/contract/recoveries.ts";
import { isLoopback } from "../../../../node/src/config/rpcUrls.ts";
import { deployDevelopmentKms } from "../../../../scripts/contracts/kms.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { recordPlaceholderRelease } from "../../../../scripts/deploy/rehearse.ts";
import { type Address, readDeployment } from "../../../../scripts/deploymentState/deployment.ts";
import {
  newerImage,
  simulatedImages,
} from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { createSimulatedPhala } from "../../../../scripts/local/rehearsal/simulatedPhala.ts";
import { sharedFolder } from "../../../support/folders.ts";
import { readMultisigCall } from "./advice.ts";
import { writeModelBackup } from "./backup.ts";
import { type BedChain, startBedChain, type Transaction } from "./chain.ts";
import { replaceMembers } from "./memberSeams.ts";
import {
  countOutage,
  emptyRoster,
  gatewayPort,
  listServing,
  type Model,
  modelPath,
  stepMembers,
} from "./members.ts";
import {
  type CommandProcess,
  copyFolder,
  createProcess,
  type FolderCopy,
  type Kill,
  type Mishap,
  type RunResult,
  restoreFolder,
} from "./process.ts";
import { loadProgram, type Program } from "./program.ts";
import {
  copyWorld,
  createWorld,
  getMemberName,
  type ModelCvm,
  toCvms,
  type World,
} from "./world.ts";

export type Start = {
  /** The cloud's machines; two by default. */
  readonly machines?: number;
  /** Three by default. With 0, nothing is deployed yet. */
  readonly members?: number;
  readonly owner?: "account" | "timelock";
};

export type DeadHost = Parameters<World["conditions"]["deadHosts"]["set"]>[1];
type Prepared = { readonly world: World; readonly folder: FolderCopy };

export const delaySeconds = 2 * 86_400;
const apiKey = "phak_simulated";
/** Nothing listens here: `fetch` hands the requests to the simulated cloud. */
const cloudOrigin = "http://127.0.0.1:1";

/** Await it at the top of a test file, and begin each test with `bed.reset()`. The releases 1.0.0 and 1.1.0 are recorded. */
export async function useDeployBed(): Promise<DeployBed> {
  const folder = sharedFolder();
  const chain = await startBedChain();
  afterAll(() => {
    chain.stop();
    vi.restoreAllMocks();
    vi.unstubAllEnvs();
  });
  const images = [...simulatedImages, newerImage].map(({ hash }) => hash);
  const kms = await deployDevelopmentKms(chain.rpc, images);
  for (const version of ["1.0.0+core", "1.1.0+core"])
    await recordPlaceholderRelease(folder, version);
  vi.stubEnv("ETH_RPC_URL", chain.url);
  vi.stubEnv("PHALA_CLOUD_API_PREFIX", `${cloudOrigin}/api/v1`);
  vi.stubEnv("PHALA_CLOUD_API_KEY", apiKey);
  const bed = new DeployBed(chain, kms, folder);
  await bed.useProgram(".");
  return bed;
}

export class DeployBed implements Model {
  readonly chain: BedChain;
  readonly kms: Address;
  readonly operator: Address;
  readonly multisig: Address;
  readonly dir: string;
  readonly record: string;
  world = createWorld(2);
  roster = emptyRoster;
  /** The commands since the last reset, with their output. */
  transcript: string[] = [];
  readonly #prepared = new Map<string, Prepared>();
  readonly #programs = new Map<string, Program>();
  readonly #mishaps = new Set<Mishap>();
  #root = ".";
  #snapshot: unknown = null;
  #cloud: Hono | null = null;
  #process: CommandProcess | null = null;

  constructor(chain: BedChain, kms: Address, folder: string) {
    const [, operator, multisig] = chain.accounts;
    assert(operator !== undefined && multisig !== undefined);
    this.chain = chain;
    this.kms = kms;
    this.operator = operator;
    this.multisig = multisig;
    this.dir = join(folder, "deployment");
    this.record = join(folder, "releases.json");
    const realFetch = fetch;
    vi.spyOn(globalThis, "fetch").mockImplementation(async (url, init) => {
      if (`${url}`.startsWith(`${cloudOrigin}/`)) return await this.#askCloud(`${url}`, init);
      assert(isLoopback(`${url}`), `${url} is not on this machine`);
      return await realFetch(url, init);
    });
  }

  /** Each kind of cluster is deployed only once. All of them stay on the chain, under one snapshot. */
  async reset({ machines = 2, members = 3, owner = "account" }: Start = {}): Promise<void> {
    const { rpc } = this.chain;
    if (this.#snapshot !== null) await this.chain.revert(this.#snapshot);
    const key = JSON.stringify([this.#root, machines, members, owner]);
    const prepared = this.#prepared.get(key);
    this.world = prepared === undefined ? createWorld(machines) : copyWorld(prepared.world);
    this.roster = emptyRoster;
    this.#mishaps.clear();
    restoreFolder(this.dir, prepared?.folder ?? new Map());
    const { kms, world } = this;
    this.#cloud = createSimulatedPhala({
      cvms: toCvms(world),
      conditions: world.conditions,
      dishonesty: world.dishonesty,
      kms,
      gatewayPort,
      apiKey,
    });
    if (prepared === undefined && members > 0) {
      await this.deployFully(this.listCreationArguments({ machines, members, owner }));
      this.#prepared.set(key, { world: copyWorld(world), folder: copyFolder(this.dir) });
    }
    this.#snapshot = await rpc.call("evm_snapshot", []);
    // anvil may have dropped the state of the snapshot's block, so that must not be the final one.
    await rpc.call("evm_mine", []);
    await this.settle();
    this.transcript = [];
  }

  listCreationArguments({ machines = 2, members = 3, owner }: Start = {}): readonly string[] {
    return [
      ...["--kms", this.kms, "--release", "1.0.0", "--members", `${members}`],
      ...(machines < 3 ? ["--share-machines"] : []),
      ...(owner === "timelock" ? ["--timelock", this.multisig, "--timelock-delay", "2d"] : []),
      `RPC_URLS=${this.chain.url}`,
    ];
  }

  /** `deploy --phala`, signed by the operator. */
  deploy(args: readonly string[] = [], kill?: Kill): Promise<RunResult> {
    const files = ["--dir", this.dir, "--record", this.record];
    const signing = ["--unlocked", this.operator, "--yes", "--wait"];
    return this.run(["deploy", "--phala", ...files, ...signing, ...args], kill);
  }

  /** Repeats the command after each delay, and expects success. @returns all runs */
  async deployFully(args: readonly string[] = []): Promise<readonly RunResult[]> {
    const runs: RunResult[] = [];
    for (;;) {
      const run = await this.deploy(args);
      expect(runs.push(run), run.text).toBeLessThan(5);
      if (readMultisigCall(run) === null) {
        expect(run.code, run.text).toBe(0);
        return runs;
      }
      await this.approve(run);
    }
  }

  /** Expects that the command fails with these reasons, before it changes anything. */
  async expectRefusal(
    args: readonly string[],
    ...reasons: readonly (string | RegExp)[]
  ): Promise<RunResult> {
    const run = await this.deploy(args);
    expect(run.code, run.text).toBeGreaterThan(0);
    expect(run.changeCount, run.text).toBe(0);
    for (const reason of reasons) expect(run.stderr).toMatch(reason);
    return run;
  }

  /** Any command. Afterwards the members do what they still can, unless it was killed. */
  async run(args: readonly string[], kill?: Kill): Promise<RunResult> {
    const program = this.#programs.get(this.#root);
    assert(program !== undefined);
    const startMs = await this.chain.readTimeMs();
    this.#process = createProcess({
      dir: this.dir,
      kill,
      startMs,
      onPause: () => stepMembers(this),
      mishaps: this.#mishaps,
    });
    const result = await this.#process
      .run(() => program.dispatcher.run(args))
      .finally(() => {
        this.#process = null;
        // Spies keep the arguments of all calls.
        vi.clearAllMocks();
      });
    this.transcript.push(`$ ${args.join(" ")}\n${result.text}[exit code ${result.code}]`);
    await this.chain.rpc.call("evm_increaseTime", [Math.ceil(result.waitedMs / 1_000)]);
    if (result.code !== null) await this.settle();
    return result;
  }

  /** Changes the world in the middle of a run: once that has printed `text`, and has then paused for `afterMs`. */
  when(text: string, strike: Mishap["strike"], afterMs = 0): void {
    this.#mishaps.add({ text, strike, afterMs });
  }

  /** The multisig sends the call that the run has printed. */
  async schedule(run: RunResult): Promise<void> {
    const call = readMultisigCall(run) ?? expect.fail(`expected a call in:\n${run.text}`);
    await this.chain.send({ from: this.multisig, ...call });
  }

  /** The multisig sends the call that the run has printed, and the delay passes. */
  async approve(run: RunResult): Promise<void> {
    await this.schedule(run);
    await this.pass(delaySeconds);
  }

  /** Gives the contract to another owner at once, without a delay or a vote. */
  async handOver(owner: Address): Promise<void> {
    const { rpc, send } = this.chain;
    const to = await this.readContract();
    await rpc.call("anvil_setBalance", [owner, "0xde0b6b3a7640000"]);
    const from = await membershipReader(rpc, to).owner();
    await send({
      from,
      to,
      data: AbiFunction.encodeData(membershipAbi, "transferOwnership", [owner]),
    });
    const accept = AbiFunction.fromAbi(membershipAbi, "acceptOwnership");
    await send({ from: owner, to, data: AbiFunction.encodeData(accept) });
  }

  /** The account delegates to code that reverts every call, as EIP-7702 lets its holder do at any time. */
  async refuseTokens(account: Address): Promise<void> {
    const delegate = "de".repeat(20);
    await this.chain.rpc.call("anvil_setCode", [`0x${delegate}`, "0x60006000fd"]);
    await this.chain.rpc.call("anvil_setCode", [account, `0xef0100${delegate}`]);
  }

  async pass(seconds: number): Promise<void> {
    await this.chain.rpc.call("evm_increaseTime", [seconds]);
    await this.settle();
  }

  /** Lets the members act until they have nothing more to do. */
  async settle(): Promise<void> {
    while (await stepMembers(this));
  }

  /** @returns the file */
  async backUp(name = "today.backup"): Promise<string> {
    const file = join(this.dir, "..", name);
    await writeModelBackup(this, file);
    return file;
  }

  /** The cloud goes on listing the machine's CVMs. */
  async killHost(
    machine: string,
    how: DeadHost = { status: "running", isOffered: false },
  ): Promise<void> {
    this.world.conditions.deadHosts.set(machine, how);
    for (const cvm of this.world.cvms) if (cvm.machine === machine) cvm.stop();
    await this.pass(60);
  }

  /** Deletes CVMs with their disks; all by default. */
  async deleteCvms(cvms: readonly ModelCvm[] = [...this.world.cvms]): Promise<void> {
    for (const cvm of cvms) await toCvms(this.world).lose(cvm);
    await this.pass(60);
  }

  getCvm(member: string): ModelCvm {
    return (
      this.world.cvms.find((cvm) => getMemberName(cvm) === member) ??
      expect.fail(`${member} has no CVM`)
    );
  }

  /** The names of the members that serve, sorted. */
  listServing(): readonly string[] {
    return listServing(this).map(getMemberName).toSorted();
  }

  async readContract(): Promise<Address> {
    return (await readDeployment(this.dir))?.contract ?? expect.fail("nothing is deployed");
  }

  async countRecoveries(): Promise<number> {
    return (await readRecoveries(this.chain.rpc, await this.readContract())).length;
  }

  /** From now on, commands run the sources in this folder. */
  async useProgram(root: string): Promise<void> {
    this.#root = root;
    if (this.#programs.has(root)) return;
    const program = await loadProgram(root);
    this.#programs.set(root, program);
    replaceMembers(program, this, (what, send) => this.#process?.change(what, send) ?? send());
    const { createRpcEndpoint } = program.rpc;
    vi.spyOn(program.rpc, "createRpcEndpoint").mockImplementation((url, ...rest) => {
      if (url === `${this.chain.url}${modelPath}`) return this.chain.rpc;
      assert(isLoopback(url), `${url} is not on this machine`);
      if (new URL(url).origin !== this.chain.url) return createRpcEndpoint(url, ...rest);
      const endpoint = this.chain.withCache(createRpcEndpoint(url, ...rest));
      const owner = this.#process;
      if (owner === null) return endpoint;
      const call: typeof endpoint.call = (method, params, takeItem) => {
        if (method !== "eth_sendTransaction")
          return owner.read(method, () => endpoint.call(method, params, takeItem));
        return owner.change(method, async () => {
          const hash = await endpoint.call(method, params);
          this.world.transactions.push(params[0] as Transaction);
          return hash;
        });
      };
      return { name: endpoint.name, call };
    });
  }

  async #askCloud(url: string, init: RequestInit = {}): Promise<Response> {
    const cloud = this.#cloud ?? expect.fail("expected a call of reset");
    const send = async () => await cloud.request(url, init);
    if (this.#process === null) return await send();
    const { method = "GET", body } = init;
    const what = `${method} ${new URL(url).pathname}`;
    const isChange =
      method === "PATCH" || /\/(?:start|instances)$/.test(url) || `${body}`.includes('"token":');
    if (!isChange) return await this.#process.read(what, send);
    return await this.#process.change(what, () => countOutage(this, send));
  }
}
