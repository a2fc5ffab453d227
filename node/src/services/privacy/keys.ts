/**
 * The keys for encrypted requests to this member, and the list of requests already received.
 *
 * Safety assumes: the keys are only in this process's memory. No host has them, and they end with the process. So no
 * old request can be replayed after that.
 */
import { bytesToHex } from "@noble/hashes/utils";
import type { At } from "../../framework/service.ts";
import { generateKeyPair, type KeyPair } from "../hpke.ts";
import {
  type OpenedRequest,
  openRequest,
  parseSealedHeader,
  writeKeyConfig,
} from "./encapsulation.ts";
import { type KeyStatement, keyStatementText } from "./keyStatement.ts";

export type KeySigner = Pick<
  At<never>,
  "member" | "endpoint" | "chain" | "sign" | "quote" | "members"
>;

export type KeyRing = {
  /** The statement for the newest key. Rejects with an Error while there is no quote for it */
  statement(at: KeySigner): Promise<KeyStatement>;
  /** Opens each request only once. */
  open(sealed: Uint8Array): Promise<OpenedRequest | "unknown" | "repeated">;
};

type Key = KeyPair & {
  readonly id: number;
  readonly sinceMs: number;
  /** The ephemeral keys of all requests encrypted to it, each as a text of 32 characters. */
  readonly seen: Set<string>;
  statement: Promise<KeyStatement> | null;
};

const renewMs = 3_600_000;
/** Clients may continue to use a known key for this long. */
const validMs = 2 * renewMs;
/** Bounds the list of requests to some five megabytes for each key. A flood makes the key change sooner. */
const requestsMax = 50_000;
const keysMax = 4;

/** @param nowMs a clock that no host can set */
export function createKeyRing(nowMs: () => number): KeyRing {
  let keys: readonly Key[] = [];
  let pendingKey: Promise<Key> | null = null;

  async function createKey(): Promise<Key> {
    const [last] = keys;
    const id = ((last?.id ?? 0) + 1) % 256;
    const made = { ...(await generateKeyPair()), id, sinceMs: nowMs(), seen: new Set<string>() };
    const key: Key = { ...made, statement: null };
    keys = [key, ...keys].slice(0, keysMax);
    return key;
  }

  async function newest(): Promise<Key> {
    keys = keys.filter(({ sinceMs }) => nowMs() - sinceMs < validMs);
    const [key] = keys;
    const isUsable = key && nowMs() - key.sinceMs < renewMs && key.seen.size < requestsMax;
    if (isUsable) return key;
    pendingKey ??= createKey().finally(() => {
      pendingKey = null;
    });
    return pendingKey;
  }

  return {
    async statement(at) {
      const key = await newest();
      // Quotes take long, so there is one for each key.
      key.statement ??= signKeyStatement(key, at).catch((error: unknown) => {
        key.statement = null;
        throw error;
      });
      return key.statement;
    },
    async open(sealed) {
      const parts = parseSealedHeader(sealed);
      if (parts === null) return "unknown";
      const { keyId, ephemeral } = parts;
      const key = keys.find(({ id, sinceMs }) => id === keyId && nowMs() - sinceMs < validMs);
      if (key === undefined || key.seen.size >= 2 * requestsMax) return "unknown";
      const opened = await openRequest(key.privateKey, sealed).catch(() => null);
      if (opened === null) return "unknown";
      // Checked last, and without an await before `add`: of two concurrent copies, only one passes.
      const name = Buffer.from(ephemeral).toString("latin1");
      if (key.seen.has(name)) return "repeated";
      key.seen.add(name);
      return opened;
    },
  };
}

async function signKeyStatement(key: Key, at: KeySigner): Promise<KeyStatement> {
  const { member, endpoint, chain } = at;
  const config = bytesToHex(writeKeyConfig(key));
  const text = keyStatementText({ ...chain, member, config });
  return { member, endpoint, config, signature: at.sign(text), ...(await at.quote(text)) };
}
