/**
 * Checks whether a key for sealing requests belongs to a member.
 *
 * Safety assumes: the RPC endpoint reports the contract honestly. Whoever delivered the key is not trusted.
 */

import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { recoverTextSigner } from "../../node/src/chain/signed/signatures.ts";
import { memberWord } from "../../node/src/framework/memberWord.ts";
import { tcbGrace } from "../../node/src/runtime/attestation.ts";
import { type KeyStatement, keyStatementText } from "../../node/src/sealed/keyStatement.ts";
import { readRoot } from "../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../node/src/tee/quote/intelRoot.ts";
import { describeError } from "../lib/failure.ts";
import { DisprovedError, requireAttested } from "./attestedStatement.ts";
import { createCollateralSource } from "./collateral.ts";
import { openContract } from "./contract.ts";

export type Trusted = {
  /** An endpoint of the chain, and the membership contract there. */
  readonly rpc: string;
  readonly contract: string;
  /** The root certificate for quotes, PEM; by default Intel's. */
  readonly root?: string;
  /** The source of collateral; by default Intel's own service. */
  readonly pccs?: string;
};

const timeoutMs = 10_000;

const isSameOrigin = (endpoint: string, url: string): boolean =>
  URL.canParse(endpoint) && new URL(endpoint).origin === new URL(url).origin;

/**
 * For the client's option `oblivious: { check }`.
 *
 * @returns a check that resolves if the key belongs to a member. It rejects with DisprovedError if no member on the
 * contract's roster has signed the key as its own, if the key is not attested by a machine that runs what the contract
 * allows, or if it is the relay's key. It rejects with another Error if this cannot be decided now
 */
export function checkKeysBy({
  rpc,
  contract: address,
  root: pem = intelRoot,
  pccs,
}: Trusted): (key: KeyStatement, relay: string) => Promise<void> {
  const contract = openContract([createRpcEndpoint(rpc, 0, timeoutMs)], address);
  const root = readRoot(Buffer.from(pem));
  const rootIsIntels = pem === intelRoot;
  const collateralFor = createCollateralSource({ pccs, timeoutMs, root, rootIsIntels })([]);
  return async ({ member, config, signature, quote, eventLog }, relay) => {
    const refuse = (reason: string): never => {
      throw new DisprovedError(`the key of ${member}: ${reason}`);
    };
    const { chainId, contract: contractAddress, members, block } = await contract.read();
    const listedMember = members.find(({ id, revoked }) => id === member && !revoked);
    if (listedMember === undefined) return refuse("the contract lists no such member");
    const relayMember = members.find(({ endpoint }) => isSameOrigin(endpoint, relay));
    // If the relay's URL is not listed, its host could pose as another member, and get its own response accepted.
    if (relayMember === undefined) {
      return refuse(
        `it cannot be distinguished from the relay's key: the contract lists no member at ${relay}`,
      );
    }
    if (relayMember.id === member) refuse("it is the relay's");
    const statement = memberWord(
      "privacy",
      keyStatementText({ chainId, contract: contractAddress, member, config }),
    );
    const signer = recoverTextSigner(statement, signature);
    if (signer !== member) refuse(`expected that member's signature, got ${signer}'s`);
    const quotePolicy = {
      root,
      collateralFor,
      readAdmission: contract.readAdmission,
      composeHashes: [],
      policy: {
        tcbStatusesAllowed: ["UpToDate", "SWHardeningNeeded"],
        tcbGraceMs: tcbGrace.daysDefault * tcbGrace.dayMs,
        osMeasurements: [],
      },
      nowMs: Math.max(Date.now(), block.timestampMs),
    } as const;
    const quoted = { member: listedMember, quote, eventLog };
    await requireAttested(statement, quoted, quotePolicy).catch((error: unknown) => {
      if (error instanceof DisprovedError) return refuse(error.message);
      throw new Error(`the key of ${member}: ${describeError(error)}`, { cause: error });
    });
  };
}
