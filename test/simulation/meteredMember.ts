/** The parts of a node that call the chain, with providers in memory that count the calls. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { openChain } from "../../node/src/chain/chain.ts";
import { watchChain } from "../../node/src/chain/contract/watch.ts";
import { decodeCalls, encodeResults } from "../../node/src/chain/endpoints/multicall.ts";
import { RpcRefusal } from "../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../node/src/chain/errors.ts";
import { mandate } from "../../node/src/consensus/state/ids.ts";
import type { BootProof } from "../../node/src/runtime/attestation.ts";
import { registerWithNft } from "../../node/src/runtime/contract/nftRegistration.ts";
import { createPermitMonitor } from "../../node/src/runtime/contract/permitMonitor.ts";
import { noMachine } from "../../node/src/startup/secrets.ts";
import { sha256Chain } from "../../node/src/storage/digest.ts";
import { createBootProver } from "../../node/src/tee/own/proveBoot.ts";
import { createWallet } from "../../node/src/tee/own/wallet.ts";
import { testRegistration } from "../node/chain/nodes.ts";
import { makeBoot, makeRoster, makeView, restarted } from "../node/consensus/support.ts";
import { recordingLog } from "../support/recorders.ts";

export type MeteredMember = Awaited<ReturnType<typeof startMeteredMember>>;

type World = {
  providers: "healthy" | "down" | "limited";
  isCalm: boolean;
  mandate: number;
  balance: bigint;
  calls: number;
  views: number;
};

const blockMs = 200;
const reattestEveryMs = 300_000;
const toWord = (value: number | bigint) => `0x${value.toString(16).padStart(64, "0")}`;
/** Every view decodes this as zeros and empty lists. */
const emptyResult = `0x${"00".repeat(32 * 16)}`;
const versionCall = AbiFunction.encodeData(membershipAbi, "VERSION");
const ignore = () => undefined;

export async function startMeteredMember(rpcUrls: readonly string[]) {
  const world: World = {
    providers: "healthy",
    isCalm: true,
    mandate: 1,
    balance: 10n ** 18n,
    calls: 0,
    views: 0,
  };
  const { signal } = new AbortController();
  const log = { ...recordingLog().log, debug: ignore };
  const registration = testRegistration(0, "ab".repeat(20));
  const enclave = {
    wallet: createWallet(Buffer.alloc(32, 1)),
    keyProof: { derivedPublicKey: "", appPublicKey: "", appSignature: "", kmsSignature: "" },
    quote: async () => ({ quote: "", eventLog: "" }),
  };
  const chain = await openChain({
    ...enclave,
    rpcUrls,
    rpcQuorum: 2,
    confirmations: 1,
    transactionCostMax: 10n ** 17n,
    contract: `0x${"c0".repeat(20)}`,
    digest: sha256Chain,
    log,
    count: ignore,
    createEndpoint: (name) => ({
      name,
      call: async (method, [first]) => respond(world, method, first),
    }),
  });
  const watch = watchChain({
    chain: {
      async read(isRoutine) {
        const { view, ...rest } = await chain.read(isRoutine);
        return { ...rest, view: { ...view, mandate: mandate(world.mandate) } };
      },
    },
    pollMs: 60_000,
    isCalm: () => world.isCalm,
    onView: () => {
      world.views += 1;
    },
    onError: ignore,
    signal,
  });
  const firstBlock = await chain.head();
  const prove = createBootProver({
    ...chain,
    enclave,
    bootKey: registration.bootKey,
    tlsKey: "00".repeat(32),
    cluster: chain,
    progress: () => chain.progress(Date.now()),
    fetchStatedBlocks: async () => [firstBlock],
    log,
  });
  const readForAttestation = (ageMsMax: number) =>
    chain.head(ageMsMax).then(() => chain.readAdmission(noMachine, ageMsMax));
  setInterval(prove, 5_000);
  setInterval(() => readForAttestation(reattestEveryMs).catch(ignore), reattestEveryMs);

  return {
    world,
    watch,
    prove,
    verifyOwnBoot: ({ blockNumber }: BootProof) =>
      Promise.all([chain.blockAt(BigInt(blockNumber)), readForAttestation(0)]),
    vote: () =>
      chain
        .castVote({ mandate: mandate(1), successorSlot: 0, noConfidence: true })
        .finally(watch.refresh),
    register: (tokenId: bigint | null) =>
      registerWithNft({
        ...registration,
        chain,
        tokenId,
        registration: async () => registration,
        hasRejoined: () => true,
        hasSpareFunds: () => true,
        onWaiting: ignore,
        log,
        signal,
      }),
    waitForColdStart() {
      const view = makeView(makeRoster([makeBoot(0), makeBoot(1)]), 1, makeBoot(0));
      const waiting = restarted(makeBoot(0, 2), {}, { ...view, coldMandate: view.mandate });
      const replica = () => ({ ...waiting, nowMs: performance.now() });
      setInterval(createPermitMonitor(chain, { replica, input: ignore }).sweep, 1_000, null);
      setInterval(chain.refreshBalance, 1_000);
    },
  };
}

function respond(world: World, method: string, parameter: unknown): unknown {
  world.calls += 1;
  if (world.providers === "down") throw unreachable("it is down");
  if (world.providers === "limited") throw new RpcRefusal(429, "too many requests", null);
  switch (method) {
    case "eth_getBlockByNumber":
      return createHeader(
        parameter === "latest" ? Math.floor(Date.now() / blockMs) : Number(parameter),
      );
    case "eth_call": {
      const { data } = parameter as { readonly data: string };
      const results = decodeCalls(data)?.map(() => ({ isSuccess: true, data: emptyResult }));
      if (results !== undefined) return encodeResults(results);
      return data === versionCall ? toWord(2) : emptyResult;
    }
    case "eth_getBalance":
      return toWord(world.balance);
    case "eth_sendRawTransaction":
      if (world.balance === 0n) throw new RpcRefusal(-32_000, "insufficient funds", null);
      return toWord(1);
    case "eth_getTransactionReceipt":
      return { status: "0x1", blockNumber: "0x1" };
    default:
      return "0x01";
  }
}

function createHeader(number: number): object {
  return {
    number: toWord(number),
    hash: toWord(number),
    parentHash: toWord(number - 1),
    timestamp: toWord(Math.floor((number * blockMs) / 1_000)),
    baseFeePerGas: "0x1",
  };
}
