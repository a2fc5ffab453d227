import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { createBootIdentity } from "../../../node/src/transport/identity.ts";
import { queryView, type RespondWithView } from "../../../node/src/transport/viewQuery.ts";
import { patienceMs } from "../../support/patience.ts";
import { alice, startPeer } from "./support.ts";

const identity = await createBootIdentity();
const nonce = Buffer.alloc(32, "n");

async function query(respondWithView: RespondWithView, request = nonce): Promise<string | null> {
  const { address } = await startPeer(alice, { respondWithView });
  return await queryView({ identity, timeoutMs: patienceMs }, address.peerEndpoint, request);
}

test("a node without a channel gets a member's response to its nonce", async () => {
  expect(await query((received) => `for ${Buffer.from(received)}`)).toBe(`for ${nonce}`);
});

test("there is no response from a node without a view", async () => {
  expect(await query(() => null)).toBeNull();
});

test("a request or a response that is too long ends the connection", async () => {
  expect(await query(() => "view", Buffer.alloc(33))).toBeNull();
  expect(await query(() => "v".repeat(100_000))).toBeNull();
});

test("a query ends without a response if the address is malformed, or the member hangs", async () => {
  const server = createServer((socket) => socket.resume().on("error", () => socket.destroy()));
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const hanging = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const address of ["no port", hanging])
    expect(await queryView({ identity, timeoutMs: 20 }, address, nonce)).toBeNull();
});
