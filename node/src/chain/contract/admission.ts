/**
 * The contract's answers about a quote. These are the lists that `isAppAllowed` uses when the KMS
 * calls it. They are read one by one, so that a refusal can name what is not allowed.
 *
 * Safety assumes: fewer than `quorum` endpoints lie together.
 * Liveness assumes: `quorum` endpoints answer honestly, from states that agree.
 */
import * as AbiFunction from "ox/AbiFunction";
import { memberId } from "../../consensus/state/ids.ts";
import type { Admission, ReadAdmission } from "../../runtime/attestation.ts";
import type { Block } from "../../runtime/ports.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import { agree } from "../endpoints/agree.ts";
import type { Endpoint } from "../endpoints/rpc.ts";
import { readNewestBlock } from "./contractReader.ts";
import { type ViewCalls, viewCalls } from "./viewCalls.ts";

type AdmissionQuery = Parameters<ReadAdmission>[0];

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
   * Number of the newest block that this node has read. For an answer from an earlier
   * block, other endpoints are awaited.
   */
  readonly newestNumber: () => bigint;
};

/** The returned function throws ChainError chain.unreachable, chain.disputed. */
export function admissionReader(options: AdmissionOptions): ReadAdmission {
  const { endpoints, quorum, contract, newestNumber } = options;
  return async (request) => {
    const { admission } = await agree(endpoints, quorum, {
      ask: async (endpoint) => {
        const block = await readNewestBlock(endpoint);
        return {
          block,
          admission: await admissionAt(viewCalls(endpoint, contract), request, block),
        };
      },
      keyOf: ({ admission }) => JSON.stringify(admission),
      preferred: ({ block }) => block.number >= newestNumber(),
    });
    return admission;
  };
}

async function admissionAt(
  { callAt, decoded }: ViewCalls,
  { composeHash, deviceId, osImageHash }: AdmissionQuery,
  { hash: blockHash }: Block,
): Promise<Admission> {
  const ask = async <T>(
    definition: AbiFunction.AbiFunction,
    parameters: readonly unknown[],
  ): Promise<T> => {
    const data = await callAt(definition, parameters, { blockHash });
    return decoded(() => AbiFunction.decodeResult(definition, data) as T);
  };
  const [appId, kmsRoot, composeHashAllowed, anyDevice, listed, count, imageListed, required] =
    await Promise.all([
      ask<string>(functions.appId, []),
      ask<string>(functions.kmsRoot, []),
      ask<boolean>(functions.allowedComposeHashes, [`0x${composeHash}`]),
      ask<boolean>(functions.allowAnyDevice, []),
      ask<boolean>(functions.allowedDeviceIds, [`0x${deviceId}`]),
      ask<bigint>(functions.osImageCount, []),
      osImageHash !== null && ask<boolean>(functions.allowedOsImages, [`0x${osImageHash}`]),
      ask<boolean>(functions.requireTcbUpToDate, []),
    ]);
  const osImagesRestricted = count > 0n;
  return {
    appId: appId.slice(2).toLowerCase(),
    kmsRoot: memberId(kmsRoot.toLowerCase()),
    composeHashAllowed,
    deviceAllowed: anyDevice || listed,
    // If the machine did not measure its image, the image cannot be listed.
    osImageAllowed: !osImagesRestricted || imageListed,
    osImagesRestricted,
    tcbUpToDateRequired: required,
  };
}
