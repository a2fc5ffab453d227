/** Adds grants of the role `private` to the contract's own record, which no cold start can roll back. */
import * as AbiFunction from "ox/AbiFunction";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { Chain } from "../../runtime/ports.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import type { Endpoint } from "../endpoints/rpc.ts";
import { unreachable } from "../errors.ts";
import type { ContractCall } from "../wallet/transactions.ts";
import { readNewestBlock, toBlockTag } from "./contractReader.ts";
import { contractRevision, listsRevision } from "./version.ts";
import { createViewCalls } from "./viewCalls.ts";

type GrantPublisherOptions = {
  readonly endpoints: readonly Endpoint[];
  readonly quorum: number;
  readonly confirmations: number;
  readonly contract: string;
  readonly send: (call: ContractCall) => Promise<void>;
};

const isRecordedFunction = AbiFunction.fromAbi(membershipAbi, "isGrantRecorded");
const recordFunction = AbiFunction.fromAbi(membershipAbi, "recordPrivateGrant");

export function createGrantPublisher(options: GrantPublisherOptions): Chain["publishGrant"] {
  const { endpoints, quorum, confirmations, contract, send } = options;
  const read = <T>(query: (endpoint: Endpoint) => Promise<T>) =>
    readWithQuorum(endpoints, quorum, { query, toKey: String });
  let revision: number | undefined;

  return async (user) => {
    revision ??= await read((endpoint) => contractRevision(endpoint, contract));
    if (revision < listsRevision) return;
    const [appId, composeHash] = user.split("/");
    const grant = [`0x${appId}`, `0x${composeHash}`] as const;

    async function isRecorded(endpoint: Endpoint, block = "latest"): Promise<boolean> {
      const { callAt, decodeOrThrow } = createViewCalls(endpoint, contract);
      const data = await callAt(isRecordedFunction, grant, block);
      return decodeOrThrow(() => decodeResult(isRecordedFunction, data));
    }

    async function isConfirmed(endpoint: Endpoint): Promise<boolean> {
      const { number } = await readNewestBlock(endpoint);
      return await isRecorded(endpoint, toBlockTag(number - BigInt(confirmations - 1)));
    }

    if (!(await read(isRecorded)))
      await send({
        name: "recordPrivateGrant",
        data: AbiFunction.encodeData(recordFunction, grant),
      });
    // One endpoint could have made up the receipt. And the app keeps what it has read, even if the record is dropped.
    if (!(await read(isConfirmed)))
      throw unreachable("too few endpoints show the recorded grant with CONFIRMATIONS blocks yet");
  };
}
