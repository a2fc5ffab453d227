import { expect, test } from "vitest";
import { bootKey, memberId } from "../../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../../node/src/errors.ts";
import {
  type NftRegistrationOptions,
  registerWithNft,
} from "../../../../node/src/runtime/contract/nftRegistration.ts";
import type { Registration, RegistrationStatus } from "../../../../node/src/runtime/ports.ts";
import { patienceMs } from "../../../support/patience.ts";
import { recordingLog } from "../../../support/recorders.ts";

const own = bootKey("0b".repeat(32));
const former = bootKey("0f".repeat(32));
const published = { endpoint: "http://127.0.0.1:8081", peerEndpoint: "127.0.0.1:8181" };
const registration: Registration = {
  instanceId: "11".repeat(20),
  bootKey: own,
  quoteHash: `0x${"22".repeat(32)}`,
  ...published,
};

/** Registers with a contract that returns these statuses in order. The last one is repeated. */
function startRegistration(
  statuses: readonly RegistrationStatus[],
  send: () => Promise<void>,
  changes: Partial<NftRegistrationOptions> = {},
) {
  const { log, lines } = recordingLog();
  const waiting: (string | null)[] = [];
  const sent: string[] = [];
  const announced: string[] = [];
  let pollCount = 0;
  const outcome = registerWithNft({
    chain: {
      async readRegistrationStatus() {
        const now = statuses[Math.min(pollCount, statuses.length - 1)];
        pollCount += 1;
        if (now === undefined) throw new Error("no standing was arranged");
        return now;
      },
      register(tokenId) {
        sent.push(`register ${tokenId}`);
        return send();
      },
      reregister(key, quoteHash) {
        sent.push(`reregister ${key} ${quoteHash}`);
        return send();
      },
      async announceBoot(key) {
        announced.push(key);
      },
      updateEndpoint(endpoint) {
        sent.push(`endpoint ${endpoint}`);
        return send();
      },
      updatePeerEndpoint(peerEndpoint) {
        sent.push(`peer endpoint ${peerEndpoint}`);
        return send();
      },
    },
    bootKey: own,
    ...published,
    tokenId: null,
    registration: async () => registration,
    hasRejoined: () => true,
    hasSpareFunds: () => true,
    onWaiting: (what) => waiting.push(what),
    log,
    signal: new AbortController().signal,
    ...changes,
  });
  return { outcome, waiting, sent, announced, lines };
}

const token: RegistrationStatus = { kind: "token", tokenId: 1n };
const listed = (key: typeof own, waiting: boolean): RegistrationStatus => ({
  kind: "registered",
  tokenId: 1n,
  bootKey: key,
  ...published,
  waiting,
});
const registered = (key: typeof own) => listed(key, false);
const pending = (key: typeof own) => listed(key, true);
const reregistered = `reregister ${own} ${registration.quoteHash}`;
const mined = () => Promise.resolve();
const lost = () => Promise.reject(new Error("the answer was lost"));
const refused = () => {
  const fault = { code: "chain.reverted", call: "reregister", error: "AlreadyActive(1)" };
  return Promise.reject(new ClusterError(fault, "the contract refused reregister"));
};

test("a process that registers is recognised as the boot that the contract lists", async () => {
  expect(await startRegistration([token], mined).outcome).toBe("this-boot");
});

test("a registration counts if it was mined but its response was lost", async () => {
  expect(await startRegistration([token, registered(own)], lost).outcome).toBe("this-boot");
});

test("a restarted node announces its new boot, and does not count as the boot that registered", async () => {
  const { outcome, sent, announced } = startRegistration([registered(former)], mined);
  expect(await outcome).toBe("earlier-boot");
  expect({ sent, announced }).toEqual({ sent: [], announced: [own] });
});

test("a restart is announced only once the boot has rejoined, and the start does not wait for that", async () => {
  let isNormal = false;
  const changes = { hasRejoined: () => isNormal };
  const { outcome, announced } = startRegistration([registered(former)], mined, changes);
  expect(await outcome).toBe("earlier-boot");
  expect(announced).toEqual([]);
  isNormal = true;
  await expect.poll(() => announced, { timeout: patienceMs }).toEqual([own]);
});

test("a wallet that is low on funds announces no restart, and the log says so", async () => {
  const changes = { hasSpareFunds: () => false };
  const { outcome, announced, lines } = startRegistration([registered(former)], mined, changes);
  await outcome;
  expect(announced).toEqual([]);
  expect(JSON.stringify(lines)).toContain("the wallet is low on funds");
});

test("a boot listed by a cold start counts as a restart, not as a registration", async () => {
  expect(await startRegistration([registered(own)], mined).outcome).toBe("earlier-boot");
});

test("a node without a token reports which wallet needs one, and continues once it has it", async () => {
  const wallet = memberId(`0x${"a1".repeat(20)}`);
  const { outcome, waiting } = startRegistration([{ kind: "no-token", wallet }, token], mined);
  expect(await outcome).toBe("this-boot");
  expect(waiting).toEqual([
    `a membership token for wallet ${wallet}: mint or assign one to it`,
    null,
  ]);
});

test("a restarted pending node registers its new boot in place of the old one", async () => {
  const { outcome, sent, announced } = startRegistration([pending(former)], mined);
  expect(await outcome).toBe("this-boot");
  expect({ sent, announced }).toEqual({ sent: [reregistered], announced: [] });
});

test("a re-registration counts if it was mined but its response was lost", async () => {
  const { outcome, sent } = startRegistration([pending(former), pending(own)], lost);
  expect(await outcome).toBe("this-boot");
  expect(sent).toEqual([reregistered]);
});

test("a re-registration with a lost response counts even if the boot was admitted meanwhile", async () => {
  expect(await startRegistration([pending(former), registered(own)], lost).outcome).toBe(
    "this-boot",
  );
});

test("a node whose earlier boot is admitted during re-registration counts as a restart", async () => {
  const { outcome, sent, announced } = startRegistration(
    [pending(former), registered(former)],
    refused,
  );
  expect(await outcome).toBe("earlier-boot");
  expect({ sent, announced }).toEqual({ sent: [reregistered], announced: [own] });
});

test("a refused registration does not count, even if a cold start lists the boot", async () => {
  expect(await startRegistration([pending(former), registered(own)], refused).outcome).toBe(
    "earlier-boot",
  );
});

test("a refusal does not cancel an earlier attempt whose response was lost", async () => {
  const responses = [lost, refused];
  const { outcome } = startRegistration([pending(former), pending(former), registered(own)], () =>
    (responses.shift() ?? mined)(),
  );
  expect(await outcome).toBe("this-boot");
});

test("a node that was dropped during re-registration registers again with its token", async () => {
  const responses = [refused, mined];
  const { outcome, sent } = startRegistration([pending(former), token], () =>
    (responses.shift() ?? lost)(),
  );
  expect(await outcome).toBe("this-boot");
  expect(sent).toEqual([reregistered, "register 1"]);
});

const moved = { endpoint: "http://127.0.0.1:9001", peerEndpoint: "127.0.0.1:9101" };

test("changed addresses are updated in the contract, the peer endpoint first", async () => {
  const { outcome, sent } = startRegistration([registered(former)], mined, moved);
  expect(await outcome).toBe("earlier-boot");
  expect(sent).toEqual([`peer endpoint ${moved.peerEndpoint}`, `endpoint ${moved.endpoint}`]);
  const one = startRegistration([registered(former)], mined, { endpoint: moved.endpoint });
  expect(await one.outcome).toBe("earlier-boot");
  expect(one.sent).toEqual([`endpoint ${moved.endpoint}`]);
});

test("a pending node updates its addresses before it registers its new boot", async () => {
  const { outcome, sent } = startRegistration([pending(former)], mined, moved);
  expect(await outcome).toBe("this-boot");
  expect(sent.at(-1)).toBe(reregistered);
  expect(sent).toHaveLength(3);
});

test("a failed address update is retried, and reported with both addresses and the reason", async () => {
  const responses = [() => Promise.reject(new Error("no funds")), mined];
  const { outcome, sent, waiting } = startRegistration(
    [registered(former)],
    () => (responses.shift() ?? mined)(),
    { peerEndpoint: moved.peerEndpoint },
  );
  expect(await outcome).toBe("earlier-boot");
  expect(sent).toHaveLength(2);
  const listed = `the chain: the contract lists ${published.peerEndpoint} as PEER_ENDPOINT`;
  const updating = `${listed}, and is being updated to ${moved.peerEndpoint}`;
  const failed = `${listed}, and could not be updated to ${moved.peerEndpoint}: no funds`;
  expect(waiting).toEqual([updating, failed, updating, null]);
});

test("a member warns if TOKEN_ID differs from the token that it registered with", async () => {
  for (const [tokenId, warnings] of [
    [1n, 0],
    [2n, 1],
  ] as const) {
    const { outcome, sent, lines } = startRegistration([registered(former)], mined, { tokenId });
    expect(await outcome).toBe("earlier-boot");
    expect(sent).toEqual([]);
    expect(lines.filter(({ level }) => level === "warn")).toHaveLength(warnings);
  }
});
