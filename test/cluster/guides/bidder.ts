/** A user of the example auction's page, with a browser profile and a wallet of their own. */
import type { Browser } from "playwright-core";
import { createWalletClient, type Hex, http, toHex } from "viem";
import { generatePrivateKey, privateKeyToAccount } from "viem/accounts";
import { expect } from "vitest";

export type Bidder = Awaited<ReturnType<typeof openBidder>>;

type Payment = Readonly<Record<"from" | "to" | "value" | "chainId", Hex>>;
type WalletCall =
  | { readonly method: "eth_requestAccounts" }
  | { readonly method: "personal_sign"; readonly params: readonly [Hex] }
  | { readonly method: "eth_sendTransaction"; readonly params: readonly [Payment] };

/** Longer than the page waits for an anchored command. */
const patience = { timeout: 120_000 };

/** Resolves once the user has signed in. */
export async function openBidder(browser: Browser, url: string) {
  const account = privateKeyToAccount(generatePrivateKey());
  const address = account.address.toLowerCase() as Hex;
  const wallet = createWalletClient({ account, transport: http(`${url}/rpc`) });
  const payments: Payment[] = [];

  async function askWallet(call: WalletCall): Promise<unknown> {
    if (call.method === "eth_requestAccounts") return [address];
    if (call.method === "personal_sign")
      return await account.signMessage({ message: { raw: call.params[0] } });
    const [payment] = call.params;
    expect(payment).toMatchObject({ from: address, chainId: toHex(await wallet.getChainId()) });
    payments.push(payment);
    return await wallet.sendTransaction({
      chain: null,
      to: payment.to,
      value: BigInt(payment.value),
    });
  }

  const page = await browser.newPage();
  await page.exposeFunction("askWallet", askWallet);
  await page.addInitScript("globalThis.ethereum = { request: (call) => askWallet(call) }");

  async function readNotice(): Promise<string> {
    await expect.poll(() => page.textContent("#notice"), patience).not.toMatch(/…$/);
    return await page.innerText("#notice");
  }

  /** @returns the notice with which the action ends */
  async function press(button: string, fields: Readonly<Record<string, string>> = {}) {
    for (const [id, text] of Object.entries(fields)) await page.fill(`#${id}`, text);
    await page.click(`#${button}`);
    return await readNotice();
  }

  /** Shows a list, and selects its first lot. */
  async function list(label: string): Promise<readonly string[]> {
    await page.selectOption("#list", { label });
    expect(await readNotice()).toBe("Done");
    await page.evaluate("lots.selectedIndex = 0");
    return await page.locator("#lots option").allTextContents();
  }

  async function readBalance(): Promise<string | undefined> {
    await press("refresh");
    return /has (\S+) ether/.exec(await page.innerText("#account"))?.[1];
  }

  await page.goto(url);
  expect([await readNotice(), await press("enter")]).toEqual(["Done", "Done"]);
  return { address, payments, press, list, readBalance };
}
