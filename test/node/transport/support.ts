import { onTestFinished, vi } from "vitest";
import type { Message } from "../../../node/src/consensus/message.ts";
import { type Boot, type MemberId, memberId } from "../../../node/src/consensus/state/ids.ts";
import type { Appraisal, BootProof } from "../../../node/src/runtime/attestation.ts";
import type { PeerAddress, PeerRequest, PeerResponse } from "../../../node/src/runtime/ports.ts";
import { type BootIdentity, createBootIdentity } from "../../../node/src/transport/identity.ts";
import { openPeers, type PeersOptions } from "../../../node/src/transport/peers.ts";
import { patienceMs } from "../../support/patience.ts";
import { recordingLog } from "../../support/recorders.ts";
import { sha256 } from "../consensus/support.ts";

export const digest = sha256;

export const cluster = { chainId: 31_337, contract: `0x${"c0".repeat(20)}` };
export const [alice, bob, carol] = ["a1", "b0", "ca"].map((byte) =>
  memberId(`0x${byte.repeat(20)}`),
) as [MemberId, MemberId, MemberId];

export function makeProof(wallet: MemberId, identity: BootIdentity): BootProof {
  return {
    wallet,
    bootKey: identity.bootKey,
    tlsKey: "75".repeat(32),
    blockNumber: "7",
    blockHash: `0x${"0b".repeat(32)}`,
    quote: "0badc0de",
    eventLog: "[]",
    signature: `0x${"51".repeat(65)}`,
    keyProof: {
      derivedPublicKey: `0x${"77".repeat(64)}`,
      appPublicKey: `0x${"88".repeat(64)}`,
      appSignature: `0x${"99".repeat(65)}`,
      kmsSignature: `0x${"aa".repeat(65)}`,
    },
  };
}

/** The appraisal of `makeProof`'s machine by a verifier that accepts it. */
export const appraisal: Appraisal = {
  composeHash: "c5".repeat(32),
  appId: "a9".repeat(20),
  instanceId: "1d".repeat(20),
  osImageHash: null,
  deviceId: "de".repeat(32),
  tcbStatus: "UpToDate",
  advisoryIds: [],
};

/** No connection ends because the machine is slow. A test of one of these limits sets its own. */
const patientLimits = {
  connectMs: patienceMs,
  helloMs: patienceMs,
  verifyMs: patienceMs,
  silenceMs: patienceMs,
};

export type TestPeer = Awaited<ReturnType<typeof startPeer>>;

/** A member's peer channel that records everything that happens to it. It is closed when the test ends. */
export async function startPeer(self: MemberId, options: Partial<PeersOptions> = {}) {
  const identity = options.identity ?? (await createBootIdentity());
  const connected: Boot[] = [];
  const disconnected: Boot[] = [];
  const messages: { readonly from: Boot; readonly message: Message }[] = [];
  const unlisted = { count: 0 };
  const attesting = new Set<MemberId>();
  const answering: boolean[] = [];
  const counts = new Map<string, number>();
  const { log, lines } = recordingLog();
  const answers: { current: (from: Boot, request: PeerRequest) => Promise<PeerResponse> } = {
    current: () => Promise.reject(new Error("no answer was arranged")),
  };
  const verify = vi.fn((_proof: BootProof): Promise<Appraisal> => Promise.resolve(appraisal));
  const peers = await openPeers({
    identity,
    cluster,
    self,
    host: "127.0.0.1",
    port: 0,
    digest,
    prove: () => Promise.resolve(makeProof(self, identity)),
    verify,
    respondWithView: () => null,
    events: {
      connected: (boot) => connected.push(boot),
      disconnected: (boot) => disconnected.push(boot),
      responsivenessChanged: (_boot, isAnswering) => answering.push(isAnswering),
      attesting(member) {
        attesting.add(member);
        return () => attesting.delete(member);
      },
      unlisted: () => {
        unlisted.count += 1;
      },
      message: (from, message) => messages.push({ from, message }),
      request: (from, request) => answers.current(from, request),
    },
    log,
    count: (name, labels, by = 1) => {
      const key = `${name} ${Object.values(labels ?? {}).join(" ")}`;
      counts.set(key, (counts.get(key) ?? 0) + by);
    },
    observe: () => undefined,
    ...options,
    limits: { ...patientLimits, ...options.limits },
  });
  onTestFinished(() => peers.close());
  const boot: Boot = { member: self, bootKey: identity.bootKey };
  const address: PeerAddress = { member: self, peerEndpoint: `127.0.0.1:${peers.port}` };
  const rejected = (reason: string): number => counts.get(`peer_rejected_total ${reason}`) ?? 0;
  const dropped = (reason: string): number => counts.get(`peer_dropped_total ${reason}`) ?? 0;
  return {
    peers,
    identity,
    boot,
    address,
    connected,
    disconnected,
    messages,
    lines,
    verify,
    answers,
    answering,
    rejected,
    dropped,
    unlisted,
    attesting,
  };
}

/** Puts the members on each other's roster, and waits until all are connected. */
export async function connectPeers(...members: readonly TestPeer[]): Promise<void> {
  const roster = members.map(({ address }) => address);
  for (const { peers } of members) peers.setRoster(roster);
  await eventually(() => members.every(({ connected }) => connected.length === members.length - 1));
}

export async function eventually(condition: () => boolean, timeoutMs = patienceMs): Promise<void> {
  await vi.waitFor(
    () => {
      if (!condition())
        throw new Error(`it did not come about within ${timeoutMs} ms: ${condition}`);
    },
    { timeout: timeoutMs, interval: 5 },
  );
}
