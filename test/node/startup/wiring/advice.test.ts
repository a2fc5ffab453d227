/** A whole node that cannot join says why, in the place where an operator looks first. */
import { expect, test } from "vitest";
import type { Adapters } from "../../../../node/src/startup/adapters.ts";
import {
  createTestBed,
  startOwnSimulator,
  until,
  useSimulator,
  writeTemporaryFile,
} from "./testBed.ts";

const simulator = await useSimulator();

test("if all members refuse each other's quotes, /health begins with the reason", async () => {
  const debuggable = await startOwnSimulator({ instances: 2, faults: ["debug"] });
  const bed = createTestBed(debuggable, 2);
  const [node] = [await bed.start(), await bed.start({}, { instance: 1 })];
  const refusal =
    "refused: the quote's debug attribute is set (the host can read this machine's memory), expected clear";
  await until(async () =>
    expect((await node.request("GET /health?verbose")).body).toMatchObject({
      detail: expect.stringContaining(`this node's own proof is ${refusal}; no active leader`),
      attestation: refusal,
      channels: {
        missing: [
          { reason: expect.stringContaining("`attestation` in this node's /health?verbose") },
        ],
      },
    }),
  );
});

test("a proof that could not be judged is in /health?verbose, but does not lead the reason", async () => {
  const own = await startOwnSimulator({ faults: ["unavailable"] });
  const node = await createTestBed(own, 2).start();
  await until(async () =>
    expect((await node.request("GET /health?verbose")).body).toMatchObject({
      detail: expect.not.stringContaining("own proof"),
      attestation: expect.stringMatching(/^not verified: /),
    }),
  );
});

test("a node whose app lacks the KMS says so", async () => {
  const file = writeTemporaryFile('{"key_provider": "tpm"}');
  const own = await startOwnSimulator({ args: ["--app-compose", file] });
  const node = await createTestBed(own).start();
  await until(async () =>
    expect((await node.status()).waitingFor).toContain("keys do not come from dstack's KMS"),
  );
});

test("a node that has lost its entry to another on the same guest agent says why", async () => {
  const bed = createTestBed(simulator, 3);
  const first = await bed.start();
  await until(async () => expect((await first.status()).waitingFor).toMatch(/and has 1$/));
  // The second node has the same wallet, and updates its endpoint as after a move.
  for (const [wallet, listing] of bed.chain.listings)
    bed.chain.listings.set(wallet, { ...listing, endpoint: "http://127.0.0.1:1" });
  bed.chain.mine();
  await until(async () =>
    expect((await first.status()).waitingFor).toContain("each member needs its own guest agent"),
  );
});

test("after an upgrade, a member warns of a refused boot that runs, but not of one that has ended", async () => {
  const file = writeTemporaryFile('{"name": "the old version"}');
  const args = ["--app-id", simulator.appId, "--app-compose", file];
  const old = await startOwnSimulator({ instances: 3, args });
  const bed = createTestBed(simulator, 3);
  const state = { isOldPruned: false, wasOldRefused: false, areAllRefused: false };
  const openChain: Adapters["openChain"] = async (...args) => {
    const chain = await bed.chain.open(...args);
    const readAdmission: typeof chain.readAdmission = async (machine, ageMsMax) => {
      const admission = await chain.readAdmission(machine, ageMsMax);
      if (state.areAllRefused) return { ...admission, deviceAllowed: false };
      if (!state.isOldPruned || machine.composeHash !== old.composeHash) return admission;
      state.wasOldRefused = true;
      return { ...admission, composeHashAllowed: false };
    };
    return { ...chain, readAdmission };
  };
  const observer = await bed.start({}, { adapters: { openChain } });
  await until(() => expect(bed.chain.listings.size).toBe(1));
  await bed.start({}, { instance: 1 });
  const before = await bed.serve(
    { DSTACK_SIMULATOR_ENDPOINT: old.sockets[2] ?? "" },
    { instance: 2 },
  );
  const endedBoot = (await before.status()).node.bootKey;
  await before.stop();
  const runningBoot = (await (await bed.serve({}, { instance: 2 })).status()).node.bootKey;

  state.isOldPruned = true;
  bed.chain.changeAdmission({});
  await until(() => expect(state.wasOldRefused).toBe(true));
  state.areAllRefused = true;
  bed.chain.changeAdmission({});
  const listWarned = () =>
    observer.lines
      .filter(({ sentence }) => sentence.startsWith("attestation refuses a boot"))
      .map(({ fields }) => Reflect.get(fields, "bootKey"));
  await until(() => expect(listWarned()).toContain(runningBoot));
  expect(listWarned()).not.toContain(endedBoot);
});
