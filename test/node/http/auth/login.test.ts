/** People sign in with their wallets. Nothing that was signed for anybody else is accepted. */

import { hashMessage } from "viem";
import { privateKeyToAccount } from "viem/accounts";
import { createSiweMessage, parseSiweMessage } from "viem/siwe";
import { expect, test, vi } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { formatLoginMessage, type LoginDomain } from "../../../../node/src/http/auth/login.ts";
import type { AppOptions } from "../../../../node/src/http/routes/endpoint.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { client } from "../etcd/client.ts";
import { fixture, leaderUrl, status } from "../fixture.ts";

const account = privateKeyToAccount(`0x${"17".repeat(32)}`);
const stranger = privateKeyToAccount(`0x${"18".repeat(32)}`);
const ownAddress = account.address.toLowerCase();
const loginDomain: LoginDomain = {
  endpoint: leaderUrl,
  chainId: status.chain.id ?? 0,
  contract: status.chain.contract ?? "",
};
const noRootPassword = { rootPassword: "" };

type LoginResponse = {
  readonly status: number;
  readonly text: string;
  readonly message?: string;
  readonly token?: string;
  readonly detail?: string;
};

/** A node whose contract currently belongs to `owner()`. */
function createNode(
  owner: () => string,
  overrides: Partial<NodeApi> = {},
  more: Partial<AppOptions> = {},
) {
  const contractRoles = (name: string) => (name === owner() ? ["root"] : []);
  const store = loneStore({ ...noRootPassword, contractRoles });
  const app = createApp({ ...fixture({ store, ...overrides }), ...more });
  async function login(body: object, url = "/login"): Promise<LoginResponse> {
    const headers = { "content-type": "application/json" };
    const init = { method: "POST", headers, body: JSON.stringify(body) };
    const response = await app.request(url, init);
    const text = await response.text();
    return { ...(JSON.parse(text) as Omit<LoginResponse, "text">), status: response.status, text };
  }
  const messageFor = async (address: string) => (await login({ address })).message ?? "";
  async function signIn(signer = account) {
    const message = await messageFor(signer.address);
    return login({ message, signature: await signer.signMessage({ message }) });
  }
  const countWith = async (token: string) =>
    (await app.request("/counter", { headers: { authorization: token } })).status;
  return { store, login, messageFor, signIn, countWith };
}

test("the contract's owner is root for as long as it is the owner", async () => {
  let owner = ownAddress;
  const { store, signIn, countWith } = createNode(() => owner);
  const { status: httpStatus, token = "" } = await signIn();
  expect(httpStatus).toBe(200);
  expect(await countWith(token)).toBe(200);
  expect(await countWith("")).toBe(401);
  const userResponse = client({ store }, ownAddress).ask("etcdserverpb.Auth/UserGet", {
    name: account.address,
  });
  expect(await userResponse).toMatchObject({ roles: ["root"] });
  owner = stranger.address.toLowerCase();
  expect(await countWith(token)).toBe(401);
  expect(await signIn()).toMatchObject({ status: 401, code: "login.refused" });
});

test("a wallet's address identifies its user, in whatever letter case the user was added", async () => {
  const { store, signIn, countWith } = createNode(() => ownAddress);
  expect(await signIn(stranger)).toMatchObject({ status: 401 });
  const user = { name: stranger.address, options: { no_password: true } };
  await client({ store }, ownAddress).ask("etcdserverpb.Auth/UserAdd", user);
  const { token = "" } = await signIn(stranger);
  // The caller is known, but has no permissions yet.
  expect(await countWith(token)).toBe(403);
});

test("the login message is valid Sign-In with Ethereum", async () => {
  const message = await createNode(() => ownAddress).messageFor(ownAddress);
  const parsed = parseSiweMessage(message);
  expect(parsed).toMatchObject({ address: account.address, domain: new URL(leaderUrl).host });
  expect(parsed).toMatchObject({ chainId: 31_337, uri: leaderUrl, version: "1" });
  const { address = "0x", domain = "", uri = "", chainId = 0, nonce = "" } = parsed;
  const again = { ...parsed, address, domain, uri, chainId, nonce, version: "1" as const };
  expect(createSiweMessage(again)).toBe(message);
});

test.each<[string, Partial<LoginDomain>]>([
  ["site", { endpoint: "http://127.0.0.1:8082" }],
  ["scheme", { endpoint: leaderUrl.replace("http:", "https:") }],
  ["chain", { chainId: 1 }],
  ["cluster", { contract: `0x${"34".repeat(20)}` }],
])("a login signature for another %s is refused", async (_what, other) => {
  const { login, messageFor } = createNode(() => ownAddress);
  const offered = parseSiweMessage(await messageFor(ownAddress));
  const issuedAt = offered.issuedAt?.toISOString() ?? "";
  const fields = { address: ownAddress, nonce: offered.nonce ?? "", issuedAt };
  const sign = async (at: LoginDomain) => {
    const message = formatLoginMessage(at, fields);
    return login({ message, signature: await account.signMessage({ message }) });
  };
  expect(await sign({ ...loginDomain, ...other })).toMatchObject({ status: 401 });
  expect(await sign(loginDomain)).toMatchObject({ status: 200 });
});

test("a login signature is valid only once, only for its own wallet, and only over the whole message", async () => {
  const { login, messageFor } = createNode(() => ownAddress);
  const message = await messageFor(ownAddress);
  const signature = await account.signMessage({ message });
  const refusals: readonly (readonly [object, RegExp])[] = [
    [{ message, signature: await stranger.signMessage({ message }) }, /the signature/],
    [{ message, signature: "0x" }, /the signature/],
    [{ message }, /the signature/],
    [{ message: `${message}\n`, signature }, /the message/],
    [{ message: message.replace("Version: 1", "Version: 2"), signature }, /the message/],
    [{ message: "", signature }, /the message/],
    [{ message: message.replace(account.address, "nobody"), signature }, /the message/],
  ];
  for (const [body, reason] of refusals) {
    const response = await login(body);
    expect(response.status, response.text).toBe(401);
    expect(response.detail).toMatch(reason);
  }
  expect(await login({ message, signature })).toMatchObject({ status: 200 });
  expect((await login({ message, signature })).detail).toMatch(/the nonce/);
});

test("a hardware wallet's signature with v 0 or 1 is accepted", async () => {
  const { login, messageFor } = createNode(() => ownAddress);
  const message = await messageFor(ownAddress);
  const signed = await account.signMessage({ message });
  const signature = signed.replace(/1b$/, "00").replace(/1c$/, "01");
  expect(await login({ message, signature })).toMatchObject({ status: 200 });
});

test("a login signature may have surrounding whitespace, and may be in upper case", async () => {
  const { login, messageFor } = createNode(() => ownAddress);
  const message = await messageFor(ownAddress);
  const signature = ` ${(await account.signMessage({ message })).toUpperCase()}\n`;
  expect(await login({ message, signature })).toMatchObject({ status: 200 });
});

test("wrong signatures for an address without code get 401, and cause only one contract call", async () => {
  const callContract = vi.fn<AppOptions["callContract"]>().mockResolvedValue("0x");
  const { login, messageFor } = createNode(() => ownAddress, {}, { callContract });
  const message = await messageFor(ownAddress);
  const signature = await stranger.signMessage({ message });
  for (let nth = 0; nth < 7; nth += 1) {
    expect(await login({ message, signature })).toMatchObject({ status: 401 });
  }
  expect(callContract).toHaveBeenCalledTimes(1);
});

test("a multisig that owns the contract is root if it confirms the signature, and calls to it are rate-limited", async () => {
  const multisig = `0x${"5a".repeat(20)}`;
  const signature = `0x${"ab".repeat(130)}` as const;
  const callContract = vi.fn<AppOptions["callContract"]>();
  const { login, messageFor, countWith } = createNode(() => multisig, {}, { callContract });
  const message = await messageFor(multisig);
  callContract.mockRejectedValueOnce(new Error("no endpoint answers"));
  expect(await login({ message, signature })).toMatchObject({ status: 503 });
  callContract.mockResolvedValueOnce("0x1626ba7e".padEnd(66, "0"));
  expect(await countWith((await login({ message, signature })).token ?? "")).toBe(200);
  expect(callContract).toHaveBeenLastCalledWith(
    multisig,
    expect.stringContaining(hashMessage(message).slice(2)),
  );
  callContract.mockResolvedValue(null);
  const statuses = [];
  for (let nth = 0; nth < 5; nth += 1) statuses.push((await login({ message, signature })).status);
  expect(statuses).toEqual([401, 401, 401, 401, 503]);
  expect(callContract).toHaveBeenCalledTimes(6);
});

test.each([
  [leaderUrl.replace("127.0.0.1", "localhost"), true],
  ["https://listed.example", true],
  ["https://other.example", false],
  ["http://localhost:1", false],
])("the login message names the site %s only if the site is trusted: %s", async (site, isNamed) => {
  const { login } = createNode(() => ownAddress, {}, { origins: ["https://listed.example"] });
  const { message = "" } = await login({ address: ownAddress }, `${site}/login`);
  const { host, origin } = new URL(isNamed ? site : leaderUrl);
  expect(parseSiweMessage(message)).toMatchObject({ domain: host, uri: origin });
  const signature = await account.signMessage({ message });
  expect(await login({ message, signature })).toMatchObject({ status: 200 });
});

test.each([
  [{}, "address"],
  [{ address: "0x12" }, "address"],
  [{ address: 5 }, "address"],
  [{ name: "root" }, "name"],
])("the login body %j is refused with an error that says what was expected", async (body, name) => {
  const { status: httpStatus, text } = await createNode(() => ownAddress).login(body);
  expect(httpStatus).toBe(400);
  expect(text).toContain(`${name}`);
});

test("login fails with 503 until the node knows its cluster", async () => {
  const chain = { ...status.chain, contract: null };
  const { login } = createNode(() => ownAddress, { status: () => ({ ...status, chain }) });
  expect(await login({ address: ownAddress })).toMatchObject({
    status: 503,
    code: "node.unavailable",
  });
});
