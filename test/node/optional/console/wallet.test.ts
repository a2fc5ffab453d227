/** What the console asks a browser's wallet to do, and what it says if the chain would refuse. */
import { afterEach, expect, test, vi } from "vitest";

type Prepared = { readonly chainId: number; readonly toSign: readonly object[] };
type Wallet = {
  sendByWallet(prepared: Prepared, checkResult?: (result: string) => string | null): Promise<void>;
  findRevertReason(prepared: Prepared): Promise<string | null>;
};
// The console is type-checked separately, with the browser's types.
const page = "../../../../node/src/console/wallet.js";
const { findRevertReason, sendByWallet } = (await import(page)) as Wallet;

const account = `0x${"a1".repeat(20)}`;
const call = { to: `0x${"60".repeat(20)}`, value: "0x0", data: "0x1234" };
const prepared = { chainId: 31_337, toSign: [call] };

/** @param refusal the error of `eth_call` @returns what was sent */
function install(refusal?: object, chainId = "0x7a69"): readonly unknown[] {
  const sent: unknown[] = [];
  const handlers: Readonly<Record<string, (params: readonly unknown[]) => unknown>> = {
    eth_requestAccounts: () => [account],
    eth_chainId: () => chainId,
    eth_call: () => (refusal === undefined ? "0x" : Promise.reject(refusal)),
    eth_sendTransaction: ([one]) => sent.push(one),
  };
  type Request = { readonly method: string; readonly params?: readonly unknown[] };
  const request = async ({ method, params = [] }: Request) => handlers[method]?.(params);
  vi.stubGlobal("ethereum", { request });
  return sent;
}

afterEach(() => vi.unstubAllGlobals());

test("sendByWallet sends a transaction that would succeed", async () => {
  const sent = install();
  await sendByWallet(prepared);
  expect(sent).toEqual([{ from: account, ...call }]);
});

test("sendByWallet rejects a transaction that would revert, with the reason", async () => {
  const data = `0x118cdaa7${"00".repeat(32)}`;
  const message = "execution reverted";
  // Wallets report the chain's error either as it is, or inside their own.
  for (const refusal of [
    { message, data },
    { message: "Internal error", data: { message, data } },
  ]) {
    const sent = install(refusal);
    const why = "the contract that it calls does not belong to the timelock";
    await expect(sendByWallet(prepared)).rejects.toThrow(`The contract refuses it: ${why}.`);
    expect(sent).toEqual([]);
  }
  install({ message: "execution reverted: too late", data: "0x08c379a0" });
  expect(await findRevertReason(prepared)).toBe("execution reverted: too late");
});

test("sendByWallet sends nothing if the simulated result fails the check", async () => {
  const sent = install();
  const objecting = sendByWallet(prepared, (result) =>
    result === "0x" ? "It does nothing." : null,
  );
  await expect(objecting).rejects.toThrow("It does nothing.");
  expect(sent).toEqual([]);
  await sendByWallet(prepared, () => null);
  expect(sent).toHaveLength(1);
});

test("no revert reason is reported if the wallet cannot simulate the call", async () => {
  install({ message: "the endpoint is unreachable" });
  expect(await findRevertReason(prepared)).toBeNull();
  install({ message: "execution reverted" }, "0x1");
  expect(await findRevertReason(prepared)).toBeNull();
  await expect(sendByWallet(prepared)).rejects.toThrow("The wallet is on chain 1: expected 31337.");
});
