import { pino } from "pino";
import { beforeAll, expect, test } from "vitest";
import { unreachable } from "../../../node/src/chain/errors.ts";
import { memberId } from "../../../node/src/consensus/state/ids.ts";
import type { Admission, AppEpochs } from "../../../node/src/runtime/attestation.ts";
import { mayShare } from "../../../node/src/runtime/secrets/keyring.ts";
import {
  findIssuer,
  identifyOwnIssuer,
  toKeyringRoot,
  toKmsRoots,
  withoutMisnamedSecrets,
} from "../../../node/src/startup/keyIssuers.ts";
import { keyChecks } from "../../../node/src/tee/keyProof.ts";
import { type Enclave, openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { recordingLog } from "../../support/recorders.ts";
import { startSimulator } from "../../support/simulator.ts";

const otherRoot = memberId(`0x${"77".repeat(20)}`);
/** The same instance, in app epochs 0 and 258. */
let before: Enclave;
let after: Enclave;

async function bootAt(appEpoch: number): Promise<Enclave> {
  const simulator = await startSimulator({ instances: 1, args: ["--app-epoch", `${appEpoch}`] });
  const log = pino({ level: "silent" });
  return await openEnclave({ endpoint: simulator.sockets[0], log }).finally(simulator.stop);
}

beforeAll(async () => {
  [before, after] = await Promise.all([bootAt(0), bootAt(258)]);
});

function admit(appEpochs?: AppEpochs, kmsRoot = before.kmsRoot): Admission {
  return {
    appId: before.appId,
    kmsRoot,
    laterKmsRoots: [],
    kmsGeneration: 0,
    appEpochs,
    composeHashAllowed: true,
    deviceAllowed: true,
    osImageAllowed: true,
    osImagesRestricted: false,
    tcbUpToDateRequired: false,
  };
}

test.each([
  [undefined, true, false],
  [{ oldest: 0, current: 7 }, true, false],
  [{ oldest: 256, current: 259 }, false, true],
  [{ oldest: 259, current: 259 }, false, false],
])(
  "under the app epochs %j, keys are accepted only for an allowed epoch",
  (epochs, ...expected) => {
    const isAccepted = ({ keyProof, wallet, instanceId }: Enclave) =>
      keyChecks(keyProof, { ...admit(epochs), wallet: wallet.address, instanceId }).every(
        ({ ok }) => ok,
      );
    expect([before, after].map(isAccepted)).toEqual(expected);
    const isFound = ({ keyProof, appId }: Enclave) =>
      findIssuer(keyProof, appId, admit(epochs)) !== null;
    expect([before, after].map(isFound)).toEqual(expected);
  },
);

test("a member of an old app epoch may not have the secrets of the new one", () => {
  const roots = toKmsRoots(admit({ oldest: 0, current: 1 }));
  const [old, next] = [before.kmsRoot, toKeyringRoot({ kmsRoot: before.kmsRoot, appEpoch: 1 })];
  expect(roots.allowed).toEqual([old, next]);
  expect(mayShare(roots, old, [old, next])).toBe(true);
  expect(mayShare(roots, next, [old, next])).toBe(false);
});

test("the name under which saved keys list an app epoch stays the same", () => {
  expect(toKeyringRoot({ kmsRoot: otherRoot, appEpoch: 1 })).toBe(
    "0xc24b4b0546918a9a5b066e1ce948305a419326b9",
  );
});

test("secrets that a node of a later epoch saved under the wrong root are dropped", () => {
  const old = { [before.kmsRoot]: { path: "01" } };
  const saved = { ...old, [after.kmsRoot]: { path: "02" } };
  const ownRoot = toKeyringRoot({ kmsRoot: before.kmsRoot, appEpoch: 258 });
  expect(withoutMisnamedSecrets(saved, after.kmsRoot, ownRoot)).toEqual(old);
  expect(withoutMisnamedSecrets(old, before.kmsRoot, before.kmsRoot)).toEqual(old);
});

test("a node waits until it can read a contract that allows its root and its epoch", async () => {
  const epochs = { oldest: 257, current: 258 };
  const later = [admit(epochs, otherRoot), admit(epochs)];
  const reasons: string[] = [];
  const { log, lines } = recordingLog();
  const issuer = await identifyOwnIssuer(after, {
    readLatest: () => Promise.reject(unreachable("down")),
    readAgain: async () => later.shift() ?? expect.unreachable(),
    onWaiting: (reason) => reasons.push(reason),
    log,
  });
  expect(issuer).toEqual({ kmsRoot: before.kmsRoot, appEpoch: 258 });
  expect(reasons).toEqual([
    expect.stringMatching(/^the chain: .*down/),
    expect.stringContaining("to allow the KMS root and the app epoch of its wallet"),
  ]);
  expect(lines).toMatchObject([{ level: "warn", sentence: `this node waits for ${reasons[1]}` }]);
});
