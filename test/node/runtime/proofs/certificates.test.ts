import { expect, test, vi } from "vitest";
import type {
  Certificate,
  SignedCheckpoint,
} from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import { createCertificates } from "../../../../node/src/runtime/proofs/certificates.ts";
import {
  cluster,
  createCheckpoint,
  createEntries,
  createTestReplica,
  recoverCheckpointSigner,
  rosterForSlots,
  signCertificate,
} from "../../../support/signedCheckpoints.ts";

const entries = createEntries(4);
const roster = rosterForSlots([0, 1, 2]);
const certificate = await signCertificate([0, 1], createCheckpoint(entries, 2));
const later = await signCertificate([0, 1], createCheckpoint(entries, 3));

function findOwn({ checkpoint, signatures }: Certificate): SignedCheckpoint {
  return { checkpoint, signature: signatures[0]?.signature ?? expect.unreachable() };
}

/** Checks a certificate at the member in slot 0. */
async function check(received: Certificate, ownSigned: SignedCheckpoint) {
  const base = createTestReplica({ entries, certificate: received, roster });
  const replica = { ...base, certification: { ...base.certification, ownSigned } };
  const recover = vi.fn(recoverCheckpointSigner);
  const options = { replica: () => replica, recoverCheckpointSigner: recover, cluster };
  const newest = await createCertificates(options).newest();
  return { newest, recoveries: recover.mock.calls.length };
}

test("a member does not recover the signer of its own latest signature", async () => {
  expect(await check(certificate, findOwn(certificate))).toEqual({
    newest: certificate,
    recoveries: 1,
  });
  expect(await check(certificate, findOwn(later))).toEqual({ newest: certificate, recoveries: 2 });
});

test("a member's own signature counts neither for another checkpoint nor for another member", async () => {
  const [own, other] = [findOwn(later), certificate.signatures[1] ?? expect.unreachable()];
  const signatures = [...later.signatures.slice(0, 1), other];
  expect((await check({ ...certificate, signatures }, own)).newest).toBeNull();
  const copied = later.signatures.map(({ member }) => ({ member, signature: own.signature }));
  expect((await check({ ...later, signatures: copied }, own)).newest).toBeNull();
});
