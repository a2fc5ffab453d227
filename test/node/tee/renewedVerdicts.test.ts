/** A verdict is renewed from everything that it was based on, not only from what may have changed. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { bootKey } from "../../../node/src/consensus/state/ids.ts";
import type { BootProof } from "../../../node/src/runtime/attestation.ts";
import { type Enclave, openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { createVerdicts } from "../../../node/src/tee/verdicts.ts";
import { catchFault } from "../../support/faults.ts";
import { recordingLog } from "../../support/recorders.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";
import {
  cluster,
  createTestChain,
  createTestProver,
  createTestVerification,
  permissiveAdmission,
} from "./support.ts";

let simulator: Simulator;
let victim: Enclave;
let stranger: Enclave;
beforeAll(async () => {
  simulator = await startSimulator({ instances: 2, pccs: true });
  const { log } = recordingLog();
  victim = await openEnclave({ endpoint: simulator.sockets[0], log });
  stranger = await openEnclave({ endpoint: simulator.sockets[1], log });
});
afterAll(() => simulator.stop());

const chain = () => createTestChain(10, permissiveAdmission(simulator));

/** Genuine quotes, presented for a boot, wallet or cluster for which they do not vouch. */
const misusedQuotes: readonly (readonly [string, string, () => Promise<BootProof>])[] = [
  [
    "another boot",
    "quote.reportDataMismatch",
    // Anybody can read this at the victim's GET /attestation. The attacker adds a key of its own.
    async () => ({
      ...(await createTestProver(victim, chain())()),
      bootKey: bootKey("e1".repeat(32)),
    }),
  ],
  [
    "another cluster",
    "quote.reportDataMismatch",
    () => createTestProver(victim, chain(), { ...cluster, contract: `0x${"c1".repeat(20)}` })(),
  ],
  [
    "another wallet",
    "quote.walletMismatch",
    async () => {
      const { signature } = await createTestProver(stranger, chain())();
      return { ...(await createTestProver(victim, chain())()), signature };
    },
  ],
];

test.each(misusedQuotes)(
  "a quote of %s stays rejected after re-attestation",
  async (_, code, createProof) => {
    const verification = createTestVerification(simulator, chain(), victim);
    const verdicts = createVerdicts({ verification, count: () => undefined });
    const proof = await createProof();
    expect(await catchFault(verdicts.verify(proof))).toMatchObject({ code });
    // The key is "in use", because a pending record of the contract names it, by `register` or `reregister`.
    await verdicts.renew(() => true);
    expect(await catchFault(verdicts.verify(proof))).toMatchObject({ code });
    expect(await catchFault(verification.reverify(proof))).toMatchObject({ code });
  },
);
