/** Which wallets `deploy` considers to be members. An error here would remove a running one. */

import { writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { findWallets } from "../../../../scripts/deploy/plan/wallets.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { listenLocally } from "../../../support/servers.ts";
import { blankDeployment } from "../samples.ts";

const makeAddress = (digits: string) => `0x${digits.repeat(20)}` as const;
const instance = "1d".repeat(20);
let server: Server;
let status: unknown;

beforeEach(async () => {
  server = createServer((_, response) => response.end(JSON.stringify(status)));
  await listenLocally(server);
});

async function find(
  known: `0x${string}` | null,
  memberOption: Readonly<Record<string, string>> = {},
  existingFolder?: string,
) {
  const folder = existingFolder ?? (await createTwoMemberFolder());
  const deployment = {
    ...blankDeployment,
    chainId: 1,
    kms: makeAddress("5f"),
    contract: makeAddress("c0"),
    members: { node1: known, node2: null },
  };
  return await findWallets(folder, deployment, memberOption);
}

async function createTwoMemberFolder(): Promise<string> {
  const folder = temporaryFolder();
  const { port } = server.address() as AddressInfo;
  await writeFile(join(folder, "node1.env"), `ENDPOINT=http://127.0.0.1:${port}\nRPC_KEYS=\n`);
  await writeFile(
    join(folder, "node2.env"),
    "ENDPOINT=https://{instanceId}-8080s.{gatewayDomain}\nGATEWAY_DOMAIN=gate.invalid\n",
  );
  return folder;
}

test("a reachable node reports its wallet, and a node behind a gateway needs its instance id", async () => {
  status = { node: { wallet: makeAddress("a1") } };
  const { members, unknown } = await find(null);
  expect(members).toEqual({ node1: makeAddress("a1"), node2: null });
  expect(unknown).toEqual({ node2: "its CVM is not known yet" });
  const started = await find(null, { node2: instance });
  const url = `https://${instance}-8080s.gate.invalid`;
  expect(started.unknown).toEqual({
    node2: expect.stringContaining(`${url} does not report its wallet: `),
  });
});

test("an instance id without a URL gives an error that says what the member's environment file lacks", async () => {
  const folder = temporaryFolder();
  await writeFile(join(folder, "node1.env"), "ENDPOINT=https://{instanceId}.{gatewayDomain}\n");
  const { unknown } = await find(null, { node1: instance }, folder);
  expect(Object.values(unknown)).toContainEqual(
    expect.stringMatching(/node1.env does not give its URL: GATEWAY_DOMAIN: not set/),
  );
});

test("a known wallet is kept unless an instance id or another wallet is given", async () => {
  status = { node: { wallet: makeAddress("a2") } };
  const node1 = async (memberOption?: string) =>
    Object.values(
      (await find(makeAddress("a1"), memberOption ? { node1: memberOption } : {})).members,
    )[0];
  expect(await node1()).toBe(makeAddress("a1"));
  expect(await node1(instance)).toBe(makeAddress("a2"));
  expect(await node1(makeAddress("a3"))).toBe(makeAddress("a3"));
});

test("a node that reports no wallet keeps its known one", async () => {
  status = { node: { wallet: null }, waitingFor: "the guest agent: no answer" };
  expect(await find(makeAddress("a1"), { node1: instance })).toMatchObject({
    members: { node1: makeAddress("a1") },
    unknown: {
      node1: expect.stringMatching(
        /has no wallet yet: it is waiting for the guest agent: no answer$/,
      ),
    },
  });
});

test("a malformed wallet address is not stored", async () => {
  status = { node: { wallet: "0xA1" } };
  expect(await find(null)).toMatchObject({
    members: { node1: null },
    unknown: { node1: expect.stringContaining("does not report its wallet") },
  });
});

test("two members cannot have the same wallet", async () => {
  status = { node: { wallet: makeAddress("a1") } };
  const twice = find(null, { node2: makeAddress("a1") });
  await expect(twice).rejects.toThrow(
    `node1 and node2 have the same wallet, ${makeAddress("a1")}: use --member`,
  );
});
