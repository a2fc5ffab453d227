/**
 * Manages this member's keys for encrypted requests, and records received requests in order to reject replays.
 *
 * Safety assumes: the keys exist only in this process's memory. No host has them, and they are lost when the process
 * exits. So old requests cannot be replayed after a restart.
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { At } from "../framework/service.ts";
import { parseSealedHeader, type Recipient, writeKeyConfig } from "./encapsulation.ts";
import { generateKeyPair } from "./hpke.ts";
import { type KeyStatement, keyStatementText, type SealedKey } from "./keyStatement.ts";
import { createRecipient } from "./recipient.ts";

type KeySigner = Pick<At<never>, "member" | "endpoint" | "chain" | "sign" | "quote">;

export type KeyRing<Opened> = {
  /** The newest key, signed by the member's wallet. */
  statement(signer: KeySigner): Promise<SealedKey>;
  /** The same with a quote. Rejects with an Error while there is no quote for it */
  quotedStatement(signer: KeySigner): Promise<KeyStatement>;
  /** Decrypts a request. A replayed request is rejected. */
  open(sealed: Uint8Array): Promise<Opened | "unknown" | "repeated">;
};

type Key = {
  readonly id: number;
  /** The public key's configuration, in hex. */
  readonly config: string;
  readonly recipient: Recipient;
  readonly sinceMs: number;
  /**
   * The ephemeral keys of all requests that were encrypted to this key, each as a string of 32 characters. They are
   * used to detect replays.
   */
  readonly requestIds: Set<string>;
  /** Signatures and quotes are slow, so each is made once. */
  statement: SealedKey | null;
  quotedStatement: Promise<KeyStatement> | null;
};

const rotationIntervalMs = 3_600_000;
/** Clients may continue to use a known key for this long. */
const validMs = 2 * rotationIntervalMs;
const keysMax = 4;

/**
 * @param nowMs a clock that no host can set
 * @param openRequest decrypts a request of this ring's protocol
 * @param requestsMax after this many requests, which take five megabytes to remember, the ring offers a new key. The
 * old key accepts as many again, so a key that was just fetched works even during a flood.
 */
export function createKeyRing<Opened>(
  nowMs: () => number,
  openRequest: (recipient: Recipient, sealed: Uint8Array) => Promise<Opened>,
  requestsMax = 50_000,
): KeyRing<Opened> {
  let keys: readonly Key[] = [];
  let lastId = 0;
  let pendingKey: Promise<Key> | null = null;
  const isValid = ({ sinceMs, requestIds }: Key) =>
    nowMs() - sinceMs < validMs && requestIds.size < 2 * requestsMax;

  async function createKey(): Promise<Key> {
    const { privateKey, publicKey } = await generateKeyPair();
    lastId = (lastId + 1) % 256;
    const key: Key = {
      id: lastId,
      config: bytesToHex(writeKeyConfig({ id: lastId, publicKey })),
      recipient: await createRecipient(privateKey),
      sinceMs: nowMs(),
      requestIds: new Set(),
      statement: null,
      quotedStatement: null,
    };
    keys = [key, ...keys].slice(0, keysMax);
    return key;
  }

  async function getCurrentKey(): Promise<Key> {
    keys = keys.filter(isValid);
    const [key] = keys;
    const isUsable =
      key && nowMs() - key.sinceMs < rotationIntervalMs && key.requestIds.size < requestsMax;
    if (isUsable) return key;
    pendingKey ??= createKey().finally(() => {
      pendingKey = null;
    });
    return pendingKey;
  }

  return {
    statement: async (signer) => signKey(await getCurrentKey(), signer),
    async quotedStatement(signer) {
      const key = await getCurrentKey();
      key.quotedStatement ??= quoteKey(key, signer).catch((error: unknown) => {
        key.quotedStatement = null;
        throw error;
      });
      return key.quotedStatement;
    },
    async open(sealed) {
      const header = parseSealedHeader(sealed);
      if (header === null) return "unknown";
      const key = keys.find((candidate) => candidate.id === header.keyId && isValid(candidate));
      if (key === undefined) return "unknown";
      const opened = await openRequest(key.recipient, sealed).catch(() => null);
      if (opened === null) return "unknown";
      // Checked last, and without an await before `add`: of two concurrent copies, only one passes.
      const requestId = Buffer.from(header.ephemeral).toString("latin1");
      if (key.requestIds.has(requestId)) return "repeated";
      key.requestIds.add(requestId);
      return opened;
    },
  };
}

function signKey(key: Key, { member, chain, sign }: KeySigner): SealedKey {
  const { config } = key;
  key.statement ??= {
    member,
    config,
    signature: sign(keyStatementText({ ...chain, member, config })),
  };
  return key.statement;
}

async function quoteKey(key: Key, signer: KeySigner): Promise<KeyStatement> {
  const statement = signKey(key, signer);
  const quote = await signer.quote(keyStatementText({ ...signer.chain, ...statement }));
  return { ...statement, endpoint: signer.endpoint, ...quote };
}
