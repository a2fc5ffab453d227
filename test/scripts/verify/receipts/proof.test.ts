import { expect, test } from "vitest";
import type { Proof } from "../../../../node/src/runtime/proofs/proof.ts";
import { counterKey } from "../../../../node/src/stateMachine/counterKey.ts";
import { isProof, verifyProof } from "../../../../scripts/verify/receipts/proof.ts";
import { roster, sampleProof, sampleReceipt } from "./samples.ts";

const [present, absent] = [await sampleProof(counterKey), await sampleProof("none")];
const held = present.held ?? expect.fail();
const otherHash = `0x${"12".repeat(32)}` as const;
const listFailedSteps = async (input: unknown) => {
  const { steps } = await verifyProof(JSON.stringify(input), roster);
  return steps.filter(({ result }) => result === "failed").map(({ step }) => step);
};

test("a node's proof verifies, and is distinguished from a receipt", async () => {
  expect(await listFailedSteps(present)).toEqual([]);
  expect(await listFailedSteps(absent)).toEqual([]);
  expect(isProof(JSON.stringify(present))).toBe(true);
  expect(isProof(JSON.stringify(await sampleReceipt(7)))).toBe(false);
});

const signatures = ["signature 0", "signature 1", "signature 5", "quorum"];
const value = (text: string) => ({ base64: Buffer.from(text).toString("base64"), text });

test.each<readonly [what: string, tampered: unknown, steps: readonly string[]]>([
  ["another key", { ...present, key: value("none") }, ["state"]],
  ["another value", { ...present, held: { ...held, value: value("6") } }, ["state"]],
  [
    "a text field that does not match its bytes",
    { ...present, key: { ...present.key, text: "a" } },
    ["format"],
  ],
  ["a salt that is shorter", { ...present, held: { ...held, salt: "0x12" } }, ["format"]],
  ["an existing key shown as absent", { ...present, held: null }, ["state"]],
  ["an absent key shown as existing", { ...absent, held }, ["state"]],
  ["a shorter path", { ...present, path: present.path.slice(1) }, ["state"]],
  ["a longer path", { ...present, path: [otherHash, ...present.path] }, ["state"]],
  ["another revision", { ...present, revision: present.revision + 1 }, ["state"]],
  [
    "another state",
    { ...present, checkpoint: { ...present.checkpoint, stateHash: otherHash } },
    ["state", ...signatures],
  ],
  ["fewer signatures than a quorum", await sampleProof(counterKey, [0, 1]), ["quorum"]],
  ["a repeated signer", repeatFirstSigner(present), ["format"]],
])("a proof with %s fails at the matching step", async (_what, tampered, steps) => {
  expect(await listFailedSteps(tampered)).toEqual(steps);
});

function repeatFirstSigner({ signatures: [first, ...others], ...proof }: Proof): unknown {
  return { ...proof, signatures: [first, first, ...others] };
}
