/**
 * Reads whether the contract admits a quote, from the same allowlists that `isAppAllowed` uses when the KMS calls it.
 * The lists are read one by one, so that a refusal can name what is not allowed.
 *
 * Safety assumes: fewer than `quorum` endpoints give the same false response. Liveness assumes: `quorum` endpoints
 * respond honestly, from states that agree.
 */
import * as AbiFunction from "ox/AbiFunction";
import { memberId } from "../../consensus/state/ids.ts";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { Admission, Machine } from "../../runtime/attestation.ts";
import type { Block } from "../../runtime/ports.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import type { Endpoint } from "../endpoints/rpc.ts";
import { readAppEpochs } from "./appEpochs.ts";
import { type BlockCache, createBlockCache } from "./blockCache.ts";
import { readNewestBlock } from "./contractReader.ts";
import { readKmsRoots } from "./kmsRoots.ts";
import { createViewCalls, type ViewCalls } from "./viewCalls.ts";

const functions = {
  appId: AbiFunction.fromAbi(membershipAbi, "appId"),
  kmsRoot: AbiFunction.fromAbi(membershipAbi, "kmsRoot"),
  allowedComposeHashes: AbiFunction.fromAbi(membershipAbi, "allowedComposeHashes"),
  allowAnyDevice: AbiFunction.fromAbi(membershipAbi, "allowAnyDevice"),
  allowedDeviceIds: AbiFunction.fromAbi(membershipAbi, "allowedDeviceIds"),
  osImageCount: AbiFunction.fromAbi(membershipAbi, "osImageCount"),
  allowedOsImages: AbiFunction.fromAbi(membershipAbi, "allowedOsImages"),
  requireTcbUpToDate: AbiFunction.fromAbi(membershipAbi, "requireTcbUpToDate"),
};

export type AdmissionOptions = {
  readonly endpoints: readonly Endpoint[];
  readonly quorum: number;
  readonly contract: string;
  /**
   * Number of the newest block that this node has read. If a response comes from an earlier block, the read waits for
   * the other endpoints.
   */
  readonly newestBlockNumber: () => bigint;
};

/** The returned function throws ChainError chain.unreachable, chain.disputed. */
export function createAdmissionReader(
  options: AdmissionOptions,
): (machine: Machine, turn?: number) => Promise<Admission> {
  const { endpoints, quorum, contract, newestBlockNumber } = options;
  const caches = new Map<Endpoint, BlockCache<unknown>>();
  return async (request, turn) => {
    const { admission } = await readWithQuorum(endpoints, quorum, {
      query: async (endpoint) => {
        const block = await readNewestBlock(endpoint);
        const cache = caches.getOrInsertComputed(endpoint, () => createBlockCache());
        const calls = createViewCalls(endpoint, contract);
        return { block, admission: await readAdmissionAt(calls, cache, request, block) };
      },
      toKey: ({ admission }) => JSON.stringify(admission),
      isPreferred: ({ block }) => block.number >= newestBlockNumber(),
      turn,
    });
    return admission;
  };
}

/** Most of these reads are the same for all machines, so they share `cache`. */
async function readAdmissionAt(
  calls: ViewCalls,
  cache: BlockCache<unknown>,
  { composeHash, deviceId, osImageHash }: Machine,
  { hash: blockHash }: Block,
): Promise<Admission> {
  const { callAt, decodeOrThrow } = calls;
  const readOnce = <T>(key: string, read: () => Promise<T>) =>
    cache(blockHash, key, read) as Promise<T>;
  const callView = <T>(definition: AbiFunction.AbiFunction, parameters: readonly string[]) =>
    readOnce(`${definition.name} ${parameters}`, async () => {
      const data = await callAt(definition, parameters, { blockHash });
      return decodeOrThrow(() => decodeResult(definition, data) as T);
    });
  const [
    appId,
    kmsRoot,
    composeHashAllowed,
    anyDevice,
    deviceListed,
    osImageCount,
    imageListed,
    isTcbRequired,
    kmsRoots,
    appEpochs,
  ] = await Promise.all([
    callView<string>(functions.appId, []),
    callView<string>(functions.kmsRoot, []),
    callView<boolean>(functions.allowedComposeHashes, [`0x${composeHash}`]),
    callView<boolean>(functions.allowAnyDevice, []),
    callView<boolean>(functions.allowedDeviceIds, [`0x${deviceId}`]),
    callView<bigint>(functions.osImageCount, []),
    osImageHash !== null && callView<boolean>(functions.allowedOsImages, [`0x${osImageHash}`]),
    callView<boolean>(functions.requireTcbUpToDate, []),
    readOnce("kmsRoots", () => readKmsRoots(calls, { blockHash })),
    readOnce("appEpochs", () => readAppEpochs(calls, { blockHash })),
  ]);
  const osImagesRestricted = osImageCount > 0n;
  return {
    appId: appId.slice(2).toLowerCase(),
    kmsRoot: memberId(kmsRoot.toLowerCase()),
    laterKmsRoots: kmsRoots?.roots.slice(1) ?? [],
    kmsGeneration: kmsRoots?.generation ?? 0,
    ...(appEpochs === undefined ? {} : { appEpochs }),
    composeHashAllowed,
    deviceAllowed: anyDevice || deviceListed,
    // If the machine did not measure its image, the image cannot be listed.
    osImageAllowed: !osImagesRestricted || imageListed,
    osImagesRestricted,
    tcbUpToDateRequired: isTcbRequired,
  };
}
