/** Asks the contract itself to verify a receipt's certificate. The Merkle path from the entry is checked offline. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { toChainError } from "../../../node/src/chain/contract/refusal.ts";
import { type Endpoint, hexText, parseResult } from "../../../node/src/chain/endpoints/rpc.ts";
import { packSignatures } from "../../../node/src/chain/signed/signatures.ts";
import type { Certified } from "../../../node/src/runtime/proofs/certified.ts";
import type { CertificateVerdict, VerificationStep } from "./certificate.ts";

const requireCertified = AbiFunction.fromAbi(membershipAbi, "requireCertified");
const step = "on-chain";

/**
 * Sends only the signatures that were not ignored offline: the contract refuses a certificate that names anyone who is
 * not on the roster.
 *
 * @throws ChainError chain.unreachable
 */
export async function verifyOnChain(
  rpc: Endpoint,
  contract: string,
  { certified, steps }: CertificateVerdict,
): Promise<VerificationStep> {
  if (certified === null)
    return { step, result: "failed", detail: "there is no receipt to verify" };
  const ignoredSteps = new Set(
    steps.filter(({ result }) => result === "ignored").map((one) => one.step),
  );
  const countedSignatures = certified.signatures.filter(
    ({ slot }) => !ignoredSteps.has(`signature ${slot}`),
  );
  try {
    const data = encodeRequireCertified(certified, countedSignatures);
    parseResult(
      hexText,
      await rpc.call("eth_call", [{ to: contract, data }, "latest"]),
      "eth_call",
    );
    return { step, result: "ok", detail: "the contract accepts the signatures" };
  } catch (error) {
    const refusal = toChainError("requireCertified", error);
    if (refusal.fault.code !== "chain.reverted") throw refusal;
    return { step, result: "failed", detail: refusal.message };
  }
}

function encodeRequireCertified(
  { checkpoint }: Certified,
  signatures: Certified["signatures"],
): `0x${string}` {
  const { signerBitmap, blob } = packSignatures(signatures);
  const checkpointArgument = { ...checkpoint, index: BigInt(checkpoint.index) };
  return AbiFunction.encodeData(requireCertified, [checkpointArgument, signerBitmap, blob]);
}
