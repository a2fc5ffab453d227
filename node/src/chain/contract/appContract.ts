/**
 * Asks an app's own dstack contract, whose address is the app id, whether it allows a compose hash.
 *
 * The app's owner controls that code. So the call has a gas limit, which also keeps it out of the combined call that reads
 * the cluster's view. It uses the getter, because `isAppAllowed` refuses everything once an app restricts its platforms.
 */
import * as AbiFunction from "ox/AbiFunction";
import type { AppVersion, ReadVersionStatus, VersionStatus } from "../../runtime/attestation.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { classifyError, type Endpoint, hexText, parseResult } from "../endpoints/rpc.ts";
import type { AdmissionOptions } from "./admission.ts";
import { readNewestBlock } from "./contractReader.ts";
import type { BlockSelector } from "./viewCalls.ts";

/** The membership contract is a dstack app's contract too. */
const getter = AbiFunction.fromAbi(membershipAbi, "allowedComposeHashes");
/** dstack's contract needs about 30,000, behind its proxy. */
const gasMax = 200_000;
const statusByResult = new Map<string, VersionStatus>([
  [AbiFunction.encodeResult(getter, true), "allowed"],
  [AbiFunction.encodeResult(getter, false), "notAllowed"],
]);

export function createVersionStatusReader({
  endpoints,
  quorum,
  newestBlockNumber,
}: Omit<AdmissionOptions, "contract">): ReadVersionStatus {
  let turn = 0;
  return async (version) => {
    turn += 1;
    const { status } = await readWithQuorum(endpoints, quorum, {
      async query(endpoint) {
        const block = await readNewestBlock(endpoint);
        const status = await readVersionStatusAt(endpoint, version, { blockHash: block.hash });
        return { block, status };
      },
      toKey: (result) => result.status,
      isPreferred: ({ block }) => block.number >= newestBlockNumber(),
      turn,
    });
    return status;
  };
}

/** @throws ChainError chain.unreachable, RpcRefusal */
export async function readVersionStatusAt(
  endpoint: Endpoint,
  { appId, composeHash }: AppVersion,
  block: BlockSelector,
): Promise<VersionStatus> {
  const call = {
    to: `0x${appId}`,
    data: AbiFunction.encodeData(getter, [`0x${composeHash}`]),
    gas: `0x${gasMax.toString(16)}`,
  };
  try {
    const result = parseResult(hexText, await endpoint.call("eth_call", [call, block]), "eth_call");
    return statusByResult.get(result) ?? "noContract";
  } catch (error) {
    if (classifyError(error) === "answer") return "noContract";
    throw error;
  }
}
