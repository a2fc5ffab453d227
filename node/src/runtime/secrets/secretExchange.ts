/**
 * Keeps the keyrings of members equal, so that a secret outlives the member that derived it. A member sends its secrets
 * to each boot that connects, and again when they change. The response has the other member's secrets.
 *
 * These are service messages in JSON.
 */
import { z } from "zod";
import type { Boot, BootKey, MemberId } from "../../consensus/state/ids.ts";
import type { Peers } from "../ports.ts";
import { type Keyring, type KmsRoots, mayShare } from "./keyring.ts";

/** A service name whose messages the node handles itself. */
export const secretsService = "dstack-cluster-secrets";

export const secretsByRootSchema = z.record(
  z.string().regex(/^0x[0-9a-f]{40}$/),
  z.record(z.string(), z.string().regex(/^[0-9a-f]{64}$/)),
);
const messageSchema = z.object({
  secrets: secretsByRootSchema,
  /** A secret that the receiver should derive, if it can. */
  wanted: z.object({ root: z.string(), path: z.string() }).optional(),
});
type Message = z.infer<typeof messageSchema>;

export type SecretExchangeOptions = {
  readonly keyring: Keyring;
  readonly readRoots: () => Promise<KmsRoots>;
  readonly listConnected: () => readonly Boot[];
  /** The contract's members, except this one; null until the contract has been read. */
  readonly listOtherMembers: () => readonly MemberId[] | null;
  /** The KMS root of the boot's wallet; null unless the boot's attestation is accepted. */
  readonly findRoot: (boot: Boot) => string | null;
  readonly request: Peers["request"];
  readonly nowMs: () => number;
};

export type SecretExchange = {
  /** Exchanges secrets with the boots that may lack some. Call this about twice a second. */
  sweep(): Promise<void>;
  /** Exchanges secrets with all connected boots now. Unreachable ones are skipped. */
  fetch(wanted?: Message["wanted"]): Promise<void>;
  /** Whether every other member has sent its secrets since the contract's roots last changed. */
  hasHeardFromAll(roots: KmsRoots): boolean;
  /** @throws Error if the request is malformed, or its sender may have no secrets */
  handleRequest(from: Boot, payload: Uint8Array): Promise<Uint8Array>;
};

const requestMsMax = 3_000;
const retryAfterMs = 5_000;

export function createSecretExchange(options: SecretExchangeOptions): SecretExchange {
  const { keyring, readRoots, listConnected, findRoot, request, nowMs } = options;
  /** For each boot, the state at the last attempt, and when to repeat the attempt although nothing has changed. */
  let attempts = new Map<BootKey, { readonly state: string; retryAtMs: number }>();
  /** For each member, the allowed roots at the last successful exchange. */
  const heardUnder = new Map<MemberId, string>();

  /** @returns whether it succeeded */
  async function exchangeWith(boot: Boot, wanted?: Message["wanted"]): Promise<boolean> {
    const [roots, peerRoot] = [await readRoots(), findRoot(boot)];
    if (peerRoot === null) return false;
    const payload = encode({ secrets: keyring.select(roots, peerRoot), wanted });
    const message = { kind: "service", service: secretsService, payload } as const;
    const response = await request(boot, message, requestMsMax);
    if (response.kind !== "service") return false;
    await keyring.merge(decode(response.answer).secrets, roots, peerRoot);
    heardUnder.set(boot.member, roots.allowed.join());
    return true;
  }

  return {
    async sweep() {
      const boots = listConnected();
      const roots = boots.length === 0 ? null : await readRoots().catch(() => null);
      const state = `${keyring.version()} ${roots?.allowed}`;
      const previous = attempts;
      attempts = new Map();
      const exchanges = boots.map(async (boot) => {
        const last = previous.get(boot.bootKey);
        const isDue = last?.state !== state || nowMs() >= last.retryAtMs;
        const attempt = isDue ? { state, retryAtMs: Number.POSITIVE_INFINITY } : last;
        attempts.set(boot.bootKey, attempt);
        if (isDue && !(await exchangeWith(boot).catch(() => false)))
          attempt.retryAtMs = nowMs() + retryAfterMs;
      });
      await Promise.all(exchanges);
    },
    async fetch(wanted) {
      await Promise.allSettled(listConnected().map((boot) => exchangeWith(boot, wanted)));
    },
    hasHeardFromAll: ({ allowed }) =>
      options.listOtherMembers()?.every((member) => heardUnder.get(member) === allowed.join()) ??
      false,
    async handleRequest(from, payload) {
      const [roots, peerRoot] = [await readRoots(), findRoot(from)];
      if (peerRoot === null || !roots.allowed.includes(peerRoot))
        throw new Error("expected a member whose wallet comes from an allowed KMS root");
      const { secrets, wanted } = decode(payload);
      await keyring.merge(secrets, roots, peerRoot);
      if (wanted !== undefined && mayShare(roots, wanted.root, [keyring.ownRoot, peerRoot]))
        await keyring.get(wanted.root, wanted.path);
      return encode({ secrets: keyring.select(roots, peerRoot) });
    },
  };
}

const encode = (message: Message): Uint8Array => Buffer.from(JSON.stringify(message));
const decode = (bytes: Uint8Array): Message =>
  messageSchema.parse(JSON.parse(Buffer.from(bytes).toString()));
