import { parseSiweMessage } from "viem/siwe";
import { expect, test, vi } from "vitest";
import { createLogin } from "../../../../node/src/http/auth/login.ts";
import { createSessionCheck, readSessionStart } from "../../../../node/src/http/auth/sessions.ts";
import { createJobQueue } from "../../../../node/src/http/load/jobQueue.ts";
import type { ClockStatus } from "../../../../node/src/runtime/clock/clusterClock.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import {
  decodeSession,
  encodeSession,
  formatSessionText,
  sessionMs,
} from "../../../../node/src/sealed/session.ts";
import { createVisitor, site } from "../../../support/sessions.ts";
import { fixture, status } from "../fixture.ts";

const chain = { chainId: 31_337, contract: status.chain.contract ?? "" };
const start = {
  issuedMs: Date.UTC(2027, 0, 1),
  index: 7,
  stamp: "efc6d50d1b9806f83edee3c156736a57",
};
const getSecrets = () => ({ secret: async () => "new", formerSecrets: async () => ["old"] });
const [alice, bob] = [createVisitor("alice"), createVisitor("bob")];
const invalid = { fault: { code: "session.invalid" } };
const unavailable = { fault: { code: "node.unavailable" } };

async function createMember({ isUpgraded = true, confirmed = true, generationSize = 100 } = {}) {
  // A member reads its chain once for each signature that it checks.
  const readStatus = vi.fn<NodeApi["status"]>(() => status);
  const { service } = fixture({
    status: readStatus,
    timeMs: () => start.issuedMs,
    clock: () => ({ confirmed }) as ClockStatus,
  });
  const { read } = service.store;
  // The fixture's store has the newest version, and before its first revision it had none.
  if (!isUpgraded)
    service.store.read = (level, reader) =>
      read(level, (store, at, lookup) => reader(store, { ...at, system: 0 }, lookup));
  const check = createSessionCheck(service, getSecrets, [site], generationSize);
  return {
    service,
    check,
    countSignatures: () => readStatus.mock.calls.length,
  };
}

test("a session of version 1 is accepted, and its text is Sign-In with Ethereum", async () => {
  const recorded =
    "Session 1 0x328809bc894f92807417d2dad6b7c998c1afdac6 1798761600000 7 efc6d50d1b9806f83edee3c156736a57 0xcc9df59bd208c857c0e3a9fe0ea5ac198870df82ea989a033801e8a0a4814ab30fb839620352162ec4084cad7d5459401ccbaaa47188a1284306b59b137614141b https://notes.example";
  const endsMs = start.issuedMs + sessionMs;
  const { check } = await createMember();
  expect(await check(recorded)).toEqual({ address: alice.address, index: 7, endsMs });
  const text = formatSessionText(chain, decodeSession(recorded) ?? expect.unreachable());
  expect(parseSiweMessage(text)).toMatchObject({
    domain: "notes.example",
    uri: site,
    chainId: chain.chainId,
    statement: expect.stringContaining(chain.contract),
    expirationTime: new Date("2027-01-08"),
  });
});

test.each([
  ["address", chain, { address: bob.address }],
  ["site", chain, { site: "https://other.example" }],
  ["contract", { ...chain, contract: `0x${"44".repeat(20)}` }, {}],
  ["chain", { ...chain, chainId: 1 }, {}],
  ["time", chain, { issuedMs: start.issuedMs + 3_600_000 }],
  ["index", chain, { index: 9e15 }],
  ["signature", chain, { signature: `0x${"00".repeat(65)}` }],
])("a session with a wrong %s is refused", async (_, signedChain, fields) => {
  const { check } = await createMember();
  const token = await alice.signSession(signedChain, { ...start, ...fields });
  await expect(check(token)).rejects.toMatchObject(invalid);
});

test("a session that was accepted cannot be given a later time or index", async () => {
  const { check } = await createMember();
  const token = await alice.signSession(chain, start);
  await check(token);
  const session = decodeSession(token) ?? expect.unreachable();
  for (const change of [{ index: 8 }, { issuedMs: start.issuedMs + 1 }])
    await expect(check(encodeSession({ ...session, ...change }))).rejects.toMatchObject(invalid);
  for (const text of [
    token.replace(" https", "f https"),
    "",
    "Bearer a.b",
    token.replace("Session 1", "Session 2"),
  ])
    await expect(check(text)).rejects.toMatchObject(invalid);
});

test("a session is no login to the store, and a login is no session, even on a site that may ask for both", async () => {
  const { service, check } = await createMember();
  const jobs = createJobQueue(1);
  const login = createLogin({ service, jobs, callContract: async () => null, origins: [site] });
  const text = formatSessionText(chain, { ...start, site, address: alice.address });
  await expect(login.verifyMessage(text, await alice.signText(text))).rejects.toMatchObject({
    message: expect.stringContaining("expected the text that this node issued"),
  });
  const message = login.createMessage(alice.address, site);
  expect(parseSiweMessage(message).statement).not.toBe(parseSiweMessage(text).statement);
  const token = await alice.signSession(chain, {
    ...start,
    signature: await alice.signText(message),
  });
  await expect(check(token)).rejects.toMatchObject(invalid);
});

test.each([
  ["a member may run the earlier release", { isUpgraded: false }],
  ["only its host vouches for the member's time", { confirmed: false }],
])("sessions get 503 while %s", async (_, options) => {
  const { service, check } = await createMember(options);
  await expect(check(await alice.signSession(chain, start))).rejects.toMatchObject(unavailable);
  await expect(readSessionStart(service, getSecrets)).rejects.toMatchObject(unavailable);
});

test("new addresses push out only the sessions that are not in use", async () => {
  const { check, countSignatures } = await createMember({ generationSize: 4 });
  const [busy, idle] = [await alice.signSession(chain, start), await bob.signSession(chain, start)];
  await check(idle);
  for (let count = 0; count < 10; count += 1) {
    await check(busy);
    await check(await createVisitor(`${count}`).signSession(chain, start));
  }
  expect(countSignatures()).toBe(12);
  await check(idle);
  expect(countSignatures()).toBe(13);
});

test("a burst of new sessions is accepted whole, also among false signatures", async () => {
  const { check } = await createMember();
  const token = await alice.signSession(chain, start);
  const forged = token.replace(alice.address, bob.address);
  const burst = Array.from({ length: 300 }, (_, index) =>
    check(index % 2 === 0 ? token : forged).then(
      ({ address }) => address,
      ({ fault }) => fault.code,
    ),
  );
  const outcomes = Object.groupBy(await Promise.all(burst), String);
  expect(outcomes[alice.address]).toHaveLength(150);
  expect(outcomes["session.invalid"]).toHaveLength(150);
});
