/** A member's responses to `GET /attestation?nonce=`, from the real simulator and a fake chain. */

import type { Attestation } from "../../../node/src/runtime/api/evidence.ts";
import type { Admission } from "../../../node/src/runtime/attestation.ts";
import type { Collateral } from "../../../node/src/tee/collateral/collateral.ts";
import { fetchCollateral } from "../../../node/src/tee/collateral/pccs.ts";
import { type Enclave, openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { createPresenter } from "../../../node/src/tee/own/present.ts";
import type { Certificate } from "../../../node/src/tee/quote/certificates.ts";
import { unverifiable } from "../../../node/src/tee/quote/quote.ts";
import type {
  AttestationPolicy,
  PresentedEvidence,
} from "../../../scripts/verify/evidenceTypes.ts";
import {
  cluster,
  createTestChain,
  createTestProver,
  permissiveAdmission,
  type TestChain,
} from "../../node/tee/support.ts";
import { patienceMs } from "../../support/patience.ts";
import { recordingLog } from "../../support/recorders.ts";
import type { Simulator } from "../../support/simulator.ts";

export const nonce = "5a".repeat(32);
export { cluster, createTestChain as chainOf, permissiveAdmission as admissionOf };

export async function openSimulatedEnclave(simulator: Simulator, instance = 0): Promise<Enclave> {
  const { log } = recordingLog();
  return openEnclave({ endpoint: simulator.sockets[instance], log });
}

/** The response of the node's own code, with collateral from the simulator. */
export async function attestation(
  enclave: Enclave,
  chain: TestChain,
  { simulator, asked = nonce }: { readonly simulator?: Simulator; readonly asked?: string } = {},
): Promise<Attestation> {
  const present = createPresenter({
    cluster,
    enclave,
    prove: createTestProver(enclave, chain),
    collateralFor: async (model) => {
      const url = simulator?.pccs ?? null;
      if (url === null) throw unverifiable("there is none");
      return fetchCollateral(model, { url, timeoutMs: patienceMs });
    },
    grace: { chainMs: 3_600_000, collateralMs: 0 },
    ownCheckpoints: () => [],
  });
  return present(asked);
}

export function toPresentedEvidence(
  { wallet, instanceId }: Enclave,
  response: Attestation,
): PresentedEvidence {
  return { member: { id: wallet.address, instanceId }, nonce, response };
}

export async function createAttestationPolicy(
  chain: TestChain,
  { root, collateral }: { readonly root: Certificate; readonly collateral: Collateral },
  change: Partial<AttestationPolicy> & { readonly admission?: Partial<Admission> } = {},
): Promise<AttestationPolicy> {
  const { admission, ...rest } = change;
  const { blockAt, state } = chain;
  return {
    cluster,
    head: await chain.head(),
    blockAt,
    readAdmission: async () => ({ ...state.admission, ...admission }),
    root,
    policy: { tcbStatusesAllowed: ["UpToDate"], tcbGraceMs: 0, osMeasurements: [] },
    composeHashes: [],
    maxAgeMs: 600_000,
    nowMs: Date.now(),
    collateralFor: async () => collateral,
    ...rest,
  };
}
