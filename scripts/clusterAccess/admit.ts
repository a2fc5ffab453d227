/** Inside a CVM: gets a certificate for a new key from a node, using a quote over that key. */
import { generateKeyPairSync } from "node:crypto";
import { z } from "zod";
import { proveWorkload } from "../../node/src/tee/workload.ts";
import { memberUrl, postPinned } from "./request.ts";
import { anyKey } from "./tls.ts";

export type AdmissionRequest = {
  /** The guest agent's endpoint. If undefined, dstack's default socket is used. */
  readonly agent: string | undefined;
  /** The expected membership contract. A cluster with any other contract is refused. */
  readonly contract?: string | undefined;
  /** The user to sign in as, `members/app`. If absent, the user is APP_ID/COMPOSE_HASH. */
  readonly user?: string;
  /** The node's verified TLS key. If absent, any key is accepted. */
  readonly pin?: string;
  readonly signal?: AbortSignal;
};

/** The certificate and the key are in PEM format. */
export type AdmissionResult = {
  readonly user: string;
  readonly certificate: string;
  readonly key: string;
  /** Set if this machine lacks Intel's updates: when it will be refused, since the Unix epoch. */
  readonly tcbGraceEndsMs?: number | undefined;
};

const challengeSchema = z.object({
  nonce: z.string().regex(/^[0-9a-f]{64}$/),
  chainId: z.number().int().positive(),
  contract: z.string().regex(/^0x[0-9a-f]{40}$/),
});
const certificateSchema = z.object({
  user: z.string(),
  certificate: z.string(),
  tcbGraceEndsMs: z.number().optional(),
});

/** @throws EnclaveError; Error if the node refuses */
export async function admit(
  node: URL,
  { agent, contract, user, pin = anyKey, signal }: AdmissionRequest,
): Promise<AdmissionResult> {
  const [url, tls] = [memberUrl(node.href, "/admission"), { pin, signal }];
  const { nonce, ...cluster } = await postPinned(url, {}, tls, challengeSchema);
  if (contract !== undefined && contract !== cluster.contract) {
    throw new Error(
      `${url.origin} belongs to the cluster of the contract ${cluster.contract}, expected ${contract}; check --contract and the URL`,
    );
  }
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const der = publicKey.export({ type: "spki", format: "der" }).toString("hex");
  const proof = await proveWorkload(agent, cluster, { publicKey: der, nonce });
  const issued = await postPinned(url, { ...proof, user }, tls, certificateSchema);
  return { ...issued, key: privateKey.export({ type: "pkcs8", format: "pem" }).toString() };
}
