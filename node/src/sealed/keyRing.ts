/**
 * Manages this member's keys for encrypted requests, and records received requests in order to reject replays.
 *
 * Safety assumes: the keys exist only in this process's memory. No host has them, and they are lost when the process
 * exits. So old requests cannot be replayed after a restart.
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { At } from "../framework/service.ts";
import {
  type OpenedRequest,
  openRequest,
  parseSealedHeader,
  writeKeyConfig,
} from "./encapsulation.ts";
import { generateKeyPair, type KeyPair } from "./hpke.ts";
import { type KeyStatement, keyStatementText } from "./keyStatement.ts";

export type KeySigner = Pick<
  At<never>,
  "member" | "endpoint" | "chain" | "sign" | "quote" | "members"
>;

export type KeyRing = {
  /** The statement for the newest key. Rejects with an Error while there is no quote for it */
  statement(signer: KeySigner): Promise<KeyStatement>;
  /** Decrypts a request. A replayed request is rejected. */
  open(sealed: Uint8Array): Promise<OpenedRequest | "unknown" | "repeated">;
};

type Key = KeyPair & {
  readonly id: number;
  readonly sinceMs: number;
  /**
   * The ephemeral keys of all requests that were encrypted to this key, each as a string of 32 characters. They are
   * used to detect replays.
   */
  readonly requestIds: Set<string>;
  statement: Promise<KeyStatement> | null;
};

const rotationIntervalMs = 3_600_000;
/** Clients may continue to use a known key for this long. */
const validMs = 2 * rotationIntervalMs;
/** Limits the replay set to about five megabytes per key. A flood of requests causes an earlier key rotation. */
const requestsMax = 50_000;
const keysMax = 4;

/** @param nowMs a clock that no host can set */
export function createKeyRing(nowMs: () => number): KeyRing {
  let keys: readonly Key[] = [];
  let pendingKey: Promise<Key> | null = null;

  async function createKey(): Promise<Key> {
    const [previousKey] = keys;
    const id = ((previousKey?.id ?? 0) + 1) % 256;
    const keyFields = {
      ...(await generateKeyPair()),
      id,
      sinceMs: nowMs(),
      requestIds: new Set<string>(),
    };
    const key: Key = { ...keyFields, statement: null };
    keys = [key, ...keys].slice(0, keysMax);
    return key;
  }

  async function getCurrentKey(): Promise<Key> {
    keys = keys.filter(({ sinceMs }) => nowMs() - sinceMs < validMs);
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
    async statement(signer) {
      const key = await getCurrentKey();
      // Quotes are slow, so each key's statement is cached.
      key.statement ??= signKeyStatement(key, signer).catch((error: unknown) => {
        key.statement = null;
        throw error;
      });
      return key.statement;
    },
    async open(sealed) {
      const header = parseSealedHeader(sealed);
      if (header === null) return "unknown";
      const { keyId, ephemeral } = header;
      const key = keys.find(({ id, sinceMs }) => id === keyId && nowMs() - sinceMs < validMs);
      if (key === undefined || key.requestIds.size >= 2 * requestsMax) return "unknown";
      const opened = await openRequest(key.privateKey, sealed).catch(() => null);
      if (opened === null) return "unknown";
      // Checked last, and without an await before `add`: of two concurrent copies, only one passes.
      const requestId = Buffer.from(ephemeral).toString("latin1");
      if (key.requestIds.has(requestId)) return "repeated";
      key.requestIds.add(requestId);
      return opened;
    },
  };
}

async function signKeyStatement(key: Key, signer: KeySigner): Promise<KeyStatement> {
  const { member, endpoint, chain } = signer;
  const config = bytesToHex(writeKeyConfig(key));
  const text = keyStatementText({ ...chain, member, config });
  return { member, endpoint, config, signature: signer.sign(text), ...(await signer.quote(text)) };
}
