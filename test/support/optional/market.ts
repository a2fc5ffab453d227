/** Creators and workers of a running cluster, and the contract that holds the creators' payments. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { signCall, signerAddress } from "../../../node/src/services/signed.ts";
import { type Domain, sortedJson } from "../../../node/src/services/typedCall.ts";
import { jobBookAbi } from "../../../scripts/optional/contracts/jobBook.abi.ts";
import { rpc } from "../anvil.ts";

type Market = Domain & {
  /** The URL of a member. */
  readonly url: string;
  readonly rpcUrl: string;
  /** The contract's address. */
  readonly jobBook: string;
};

const zeroAddress = `0x${"0".repeat(40)}` as const;
const create = AbiFunction.fromAbi(jobBookAbi, "createJob");
const created = AbiEvent.fromAbi(jobBookAbi, "JobCreated");

export type SendSigned = <Result = unknown>(
  key: string,
  route: string,
  body?: object,
) => Promise<Result>;

/** @returns `say` signs each call with the given key */
export function createMarketClient({ url, rpcUrl, jobBook, ...domain }: Market) {
  let nonce = Date.now();

  async function call<Result>(route: string, body: object): Promise<Result> {
    const [method = "", path = ""] = route.split(" ");
    const headers = { "content-type": "application/json" };
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${route}: ${response.status} ${await response.text()}`);
    return (await response.json()) as Result;
  }

  const say: SendSigned = (key, route, body = {}) => {
    nonce += 1;
    return call(route, signCall(key, domain, { route, body, nonce }));
  };

  return {
    call,
    say,
    follow: () =>
      call("PUT /api/v1/events/sources/jobbook", {
        address: jobBook,
        events: jobBookAbi.filter(({ type }) => type === "event"),
        startBlock: 0,
      }),
    /**
     * Creates a funded job on the chain.
     * @param by the creator's key; its account gets the coins that it needs
     * @returns the job's id, once the transaction is mined
     */
    async fund(
      by: string,
      description: { readonly deadline: number },
      reward: bigint,
    ): Promise<string> {
      const spec = {
        token: zeroAddress,
        provider: zeroAddress,
        reward,
        deadline: BigInt(description.deadline),
        reviewSeconds: 3_600,
        minReputation: 0,
        inputCid: "",
        descriptionHash: Hash.keccak256(Hex.fromString(sortedJson(description))),
      };
      const from = signerAddress(by);
      await rpc(rpcUrl, "anvil_setBalance", [from, Hex.fromNumber(2n * reward + 10n ** 18n)]);
      await rpc(rpcUrl, "anvil_impersonateAccount", [from]);
      const data = AbiFunction.encodeData(create, [spec]);
      const params = [{ from, to: jobBook, data, value: Hex.fromNumber(reward) }];
      const hash = await rpc<string>(rpcUrl, "eth_sendTransaction", params);
      // Mine another block on top, so that members confirm the transaction.
      await rpc(rpcUrl, "anvil_mine", ["0x2"]);
      type Receipt = { readonly logs: readonly { readonly topics: readonly string[] }[] };
      const { logs } = await rpc<Receipt>(rpcUrl, "eth_getTransactionReceipt", [hash]);
      const log = logs.find(({ topics }) => topics[0] === AbiEvent.getSelector(created));
      return `c${Number(log?.topics[1])}`;
    },
  };
}
