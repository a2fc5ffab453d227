/** The wallet that an extension of the browser offers to pages, if there is one (EIP-1193). */

/** @import { Prepared } from "../../browser/responses.ts" */

/**
 * @typedef {{ request(call: { method: string, params?: readonly unknown[] }): Promise<unknown> }} Provider
 * @typedef {{ message: string, data?: { message?: string } }} ProviderError
 */

const provider = () => /** @type {{ ethereum?: Provider }} */ (globalThis).ethereum;

export const hasWallet = () => provider() !== undefined;

/**
 * The errors of a governed cluster's contracts in words, by their selectors.
 *
 * @type {Record<string, string>}
 */
const refusals = {
  "0x31b75e4d": "the proposal is not at that step, or its delay is not over",
  "0x5ead8eb5": "its delay is not over, or it was already executed",
  "0x71c6af49": "this account has voted already",
  "0x118cdaa7": "the contract that it calls does not belong to the timelock",
  "0xf84e528a": "a number is beyond its bounds",
  "0xe074621d": "there is no parameter of that name",
};

/**
 * Asks the wallet's user to sign and send the transactions that the members prepared.
 *
 * @param {Prepared} transaction
 * @param {(result: string) => string | null} checkResult gets the simulated result of the first call, and returns a reason not to send it, or null
 *
 *
 * @throws Error whose message is for the user; the wallet's own error if the user rejected the request
 */
export async function sendByWallet(transaction, checkResult = () => null) {
  const ethereum = provider();
  if (ethereum === undefined) throw new Error("This browser has no wallet.");
  const [from] = /** @type {string[]} */ (
    await ethereum.request({ method: "eth_requestAccounts" })
  );
  const current = await fetchChainId(ethereum);
  if (current !== transaction.chainId) {
    throw new Error(`The wallet is on chain ${current}: expected ${transaction.chainId}.`);
  }
  const { refusal, result } = await simulate(transaction, from);
  if (refusal !== null) throw new Error(`The contract refuses it: ${refusal}.`);
  const objection = checkResult(result ?? "");
  if (objection !== null) throw new Error(objection);
  for (const call of transaction.toSign) {
    await ethereum.request({ method: "eth_sendTransaction", params: [{ from, ...call }] });
  }
}

/**
 * @param {Prepared} transaction
 * @returns why the call would revert for any sender; null if it would not, or if the wallet cannot simulate it
 */
export const findRevertReason = async (transaction) => (await simulate(transaction)).refusal;

/**
 * Simulates the first call without signing. Later calls may depend on its effects, so they are not simulated.
 *
 * @param {Prepared} transaction
 * @param {string} [from] the sender; anyone by default
 * @returns {Promise<{ refusal: string | null, result?: string }>} the call's result, or why it would revert; neither if the wallet cannot simulate it
 *
 */
async function simulate({ chainId, toSign: [call] }, from) {
  const ethereum = provider();
  if (ethereum === undefined) return { refusal: null };
  try {
    if ((await fetchChainId(ethereum)) !== chainId) return { refusal: null };
    // Simulate in the pending block, because the vote may not have begun at the time of the latest block.
    const params = [{ from, ...call }, "pending"];
    return {
      refusal: null,
      result: String(await ethereum.request({ method: "eth_call", params })),
    };
  } catch (error) {
    return { refusal: parseRevertReason(/** @type {ProviderError} */ (error)) };
  }
}

/** @param {Provider} ethereum */
const fetchChainId = async (ethereum) => Number(await ethereum.request({ method: "eth_chainId" }));

/**
 * Wallets put the revert data in different fields.
 *
 * @param {ProviderError} error
 */
function parseRevertReason({ message, data }) {
  const text = `${message} ${JSON.stringify(data)}`;
  if (!/revert/i.test(text)) return null;
  const known = Object.keys(refusals).find((selector) => text.includes(selector));
  return refusals[known ?? ""] ?? data?.message ?? message;
}
