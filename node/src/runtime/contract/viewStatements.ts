/**
 * Asks the members what they know of the contract, and responds to such requests (protocol.md, 14.2).
 *
 * This happens before a channel exists, so the member's wallet signs the response. The signature covers the caller's
 * nonce, so that a host cannot replay a response. Anyone may ask: a response reveals nothing that is not on the chain.
 */
import { randomBytes } from "node:crypto";
import { z } from "zod";
import type { MemberId } from "../../consensus/state/ids.ts";
import { type ChainView, viewNonceBytes } from "../ports.ts";
import { admissionsMax } from "./admissionCache.ts";
import { blockSchema, readSignedJson, type Signer, signJson } from "./signedJson.ts";
import type { ViewStatement, ViewStatements } from "./witnesses.ts";

export type StatementOptions = {
  readonly cluster: { readonly chainId: number; readonly contract: string };
  readonly signer: Signer;
};

/** Resolves with the response; null if there is none in time. */
export type QueryView = (peerEndpoint: string, nonce: Uint8Array) => Promise<string | null>;

const hashSchema = z.string().regex(/^[0-9a-f]{64}$/);
const statementSchema = z.object({
  viewHash: hashSchema,
  admissionHashes: z.array(hashSchema).max(admissionsMax),
  ageMs: z.number().nonnegative(),
  admissionsAgeMs: z.number().nonnegative(),
  graceAgeMs: z.number().nonnegative(),
  block: blockSchema,
});

export function signViewStatement(
  options: StatementOptions,
  nonce: Uint8Array,
  statement: ViewStatement,
): string {
  return signJson(options.signer, describePurpose(options, nonce), statement);
}

/** Asks all other nodes that the view lists. Those without a valid response are left out. */
export async function fetchViewStatements(
  options: StatementOptions & { readonly query: QueryView },
  { members, pending }: ChainView,
): Promise<ViewStatements> {
  const { signer, query } = options;
  const nonce = randomBytes(viewNonceBytes);
  const purpose = describePurpose(options, nonce);
  const statements = new Map<MemberId, ViewStatement>();
  const others = [...members, ...pending].filter(({ id }) => id !== signer.self);
  await Promise.all(
    others.map(async ({ id: wallet, peerEndpoint }) => {
      const response = (await query(peerEndpoint, nonce)) ?? "";
      const parsed = statementSchema.safeParse(
        readSignedJson(signer, { purpose, wallet }, response),
      );
      if (parsed.success) statements.set(wallet, parsed.data);
    }),
  );
  return statements;
}

function describePurpose({ cluster }: StatementOptions, nonce: Uint8Array): string {
  const { chainId, contract } = cluster;
  return `dstack-cluster/view/v1 ${chainId} ${contract} ${nonce.toHex()}`;
}
