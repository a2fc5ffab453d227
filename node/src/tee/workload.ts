/**
 * The proof for a workload's key: a quote over this cluster, that key and a nonce from the node that is being called,
 * and dstack's signatures that show that the machine is genuine.
 *
 * A quote alone would not be enough. The guest OS writes the events that name an app, and an OS forged by the host can
 * write anything. dstack's KMS gives no such machine a key of that app, but the host may have got one through a weak image.
 * So `appOs.ts` also compares what the hardware has measured.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes, hexToBytes } from "@noble/hashes/utils.js";
import * as AbiParameters from "ox/AbiParameters";
import { z } from "zod";
import type { WorkloadProof } from "../runtime/attestation.ts";
import { ownApp } from "../stateMachine/etcd/reservedNames.ts";
import { formatKeyPurpose, proveKey } from "./keyProof.ts";
import { createGuestAgent } from "./own/agent.ts";
import { createWallet, personalHash } from "./own/wallet.ts";
import { keyProofSchema, quotedSchema } from "./proofShape.ts";
import { QuoteError } from "./quote/quote.ts";

/**
 * Only workloads' statements begin with this, so a member's quote is never accepted as a
 * workload's, or the other way round.
 */
const workloadDomain = "dstack-cluster/workload/v1";

export type Cluster = { readonly chainId: number; readonly contract: string };
type Statement = Pick<WorkloadProof, "publicKey" | "nonce">;

const statementTypes = [
  { name: "domain", type: "string" },
  { name: "chainId", type: "uint256" },
  { name: "contract", type: "address" },
  { name: "publicKey", type: "bytes" },
] as const;

/** 64 bytes: keccak256 of the statement's `abi.encode`, then the nonce. */
export function workloadReportData(cluster: Cluster, { publicKey, nonce }: Statement): Uint8Array {
  const encoded = AbiParameters.encode(statementTypes, [
    workloadDomain,
    BigInt(cluster.chainId),
    cluster.contract as `0x${string}`,
    `0x${publicKey}`,
  ]);
  return concatBytes(keccak_256(hexToBytes(encoded.slice(2))), hexToBytes(nonce));
}

/**
 * Proves a key of the workload that runs here, with a quote from the guest agent.
 *
 * @param endpoint the agent's address: a socket's path or an http URL; undefined for dstack's default socket
 * @throws EnclaveError
 */
export async function proveWorkload(
  endpoint: string | undefined,
  cluster: Cluster,
  statement: Statement,
): Promise<WorkloadProof> {
  const agent = createGuestAgent(endpoint);
  const { instanceId, appId } = await agent.info();
  const purpose = formatKeyPurpose(instanceId, "workload");
  const derived = await agent.key("dstack-cluster/workload", purpose);
  const reportData = workloadReportData(cluster, statement);
  const { publicKey, nonce } = statement;
  return {
    publicKey,
    nonce,
    ...(await agent.quote(reportData)),
    signature: `0x${bytesToHex(createWallet(derived.key).sign(personalHash(reportData)))}`,
    keyProof: proveKey(derived, purpose, appId).proof,
  };
}

const keyBytesMax = 1_024;
const proofSchema = z.object({
  publicKey: z
    .string()
    .max(2 * keyBytesMax)
    .regex(/^(?:[0-9a-f]{2})+$/, "expected a public key: DER, in lower-case hex"),
  nonce: z.string().regex(/^[0-9a-f]{64}$/, "expected 32 bytes of hex"),
  ...quotedSchema.shape,
  signature: z.string().regex(/^0x[0-9a-f]{128}0[01]$/, "expected 65 bytes of 0x-hex"),
  keyProof: keyProofSchema,
  user: z.literal(ownApp, `expected ${ownApp}, or none`).optional(),
});

/** @throws QuoteError quote.malformed */
export function readWorkloadProof(received: unknown): WorkloadProof {
  const checked = proofSchema.safeParse(received);
  if (checked.success) return checked.data;
  const reason = checked.error.issues
    .map(({ path, message }) => `${path.join(".")}: ${message}`)
    .join("; ");
  throw new QuoteError({ code: "quote.malformed", reason }, `not a workload's proof: ${reason}`);
}
