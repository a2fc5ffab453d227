/**
 * Authenticates peers: checks the other side's hello, and sends this boot's own hello.
 *
 * **Safety assumes** that TLS proved who holds the certificate's key, and that `verify` throws for every proof that is
 * not valid for its boot key. Then each accepted message is attributed to an attested boot, and no other process can
 * have sent it. **Liveness assumes** that `prove` and `verify` return in time; the dialling side retries.
 */
import type { Boot, BootKey, Digest, MemberId } from "../consensus/state/ids.ts";
import { ClusterError } from "../errors.ts";
import type { ProveBoot, VerifyBoot } from "../runtime/attestation.ts";
import { decodeFrame, encodeFrame, type Hello } from "./codec.ts";
import { type Rejection, rejection } from "./rejection.ts";

export type Cluster = { readonly chainId: number; readonly contract: string };
export type Handshake = {
  /** This boot's hello, ready to be sent. Rejects if no proof can be obtained. */
  hello(): Promise<Uint8Array>;
  /** The other side closed the channel after this boot's hello. The next hello gets a new proof. */
  onHelloRejected(): void;
  /**
   * @param body the first frame of a channel
   * @param key the key that the other side proved to hold in the TLS handshake
   * @param dialled the member that is expected there; `null` for an incoming connection
   */
  admit(body: Uint8Array, key: BootKey, dialled: MemberId | null): Promise<Boot | Rejection>;
  /** Refuses this boot's hellos from now on. Only its reports show that its release is too old, and a boot keeps its program. */
  refuseAsTooOld(boot: Boot): Rejection;
};

const tooOld = rejection(
  "protocol-version",
  "a release before 0.7.0: upgrade all members to 0.7.0 first, or restart them all at once with this release",
);

export function createHandshake(options: {
  readonly cluster: Cluster;
  readonly digest: Digest;
  readonly verifyMs: number;
  readonly helloBytesMax: number;
  readonly isListed: (member: MemberId) => boolean;
  readonly prove: ProveBoot;
  readonly verify: VerifyBoot;
}): Handshake {
  const { cluster, digest, isListed, helloBytesMax } = options;
  const oldBoots = new Map<MemberId, BootKey>();
  let wasRefused = false;

  async function admit(
    body: Uint8Array,
    key: BootKey,
    dialled: MemberId | null,
  ): Promise<Boot | Rejection> {
    const hello = decodeFrame(body, digest);
    if (hello.kind === "rejection") return hello;
    if (hello.kind !== "hello") return rejection("garbage", `${hello.kind} in place of a hello`);
    const { proof } = hello;
    const refusal =
      rejectHello(hello, { cluster, key, dialled, isListed }) ??
      (oldBoots.get(proof.wallet) === key ? tooOld : null) ??
      (await awaitVerification(options.verify(proof), options.verifyMs));
    // The roster may have changed during the verification.
    if (!isListed(proof.wallet)) return refusal ?? notListed(proof.wallet);
    if (refusal !== null) return { ...refusal, claimedMember: proof.wallet };
    return { member: proof.wallet, bootKey: proof.bootKey };
  }

  async function hello(): Promise<Uint8Array> {
    const proving = options.prove(wasRefused);
    wasRefused = false;
    const frame = encodeFrame({ kind: "hello", ...cluster, proof: await proving });
    if (frame.length - 4 > helloBytesMax) {
      throw new Error(`own hello of ${frame.length} bytes, peers accept at most ${helloBytesMax}`);
    }
    return frame;
  }

  const markHelloRejected = () => {
    wasRefused = true;
  };
  function refuseAsTooOld({ member, bootKey }: Boot): Rejection {
    oldBoots.set(member, bootKey);
    return tooOld;
  }

  return { hello, onHelloRejected: markHelloRejected, admit, refuseAsTooOld };
}

/** The cheap checks, done before the proof is verified. */
function rejectHello(
  { chainId, contract, proof }: Hello,
  expected: {
    readonly cluster: Cluster;
    readonly key: BootKey;
    readonly dialled: MemberId | null;
    readonly isListed: (member: MemberId) => boolean;
  },
): Rejection | null {
  const { cluster, key, dialled, isListed } = expected;
  if (chainId !== cluster.chainId || contract !== cluster.contract) {
    const expectedCluster = `chain ${cluster.chainId}, contract ${cluster.contract}`;
    return rejection(
      "cluster",
      `chain ${chainId}, contract ${contract}; expected ${expectedCluster}`,
    );
  }
  if (proof.bootKey !== key) {
    return rejection("replay", `a proof for key ${proof.bootKey} over a channel of key ${key}`);
  }
  if (!isListed(proof.wallet)) return notListed(proof.wallet);
  if (dialled !== null && proof.wallet !== dialled) {
    return rejection("wrong-member", `${proof.wallet} responded where ${dialled} was expected`);
  }
  return null;
}

const notListed = (wallet: MemberId): Rejection =>
  rejection("not-a-member", `${wallet} is not another member of the current roster`);

/** Resolves with `null`, or why the proof was refused. `verify` caches its results itself. */
async function awaitVerification(
  verifying: Promise<unknown>,
  timeoutMs: number,
): Promise<Rejection | null> {
  const { promise: timeout, resolve } = Promise.withResolvers<Rejection>();
  const detail = `not verified within ${timeoutMs} ms`;
  const timer = setTimeout(() => resolve(rejection("proof", detail)), timeoutMs);
  const refused = verifying.then(() => null, toProofRejection);
  return await Promise.race([refused, timeout]).finally(() => clearTimeout(timer));
}

function toProofRejection(error: unknown): Rejection {
  const detail = error instanceof Error ? error.message : "the proof was not accepted";
  const fault: unknown = error instanceof ClusterError ? error.fault : null;
  return { ...rejection("proof", detail), fault };
}
