/** The simulations judge anchors by a model of the contract. This compares its rules for them with the real one's. */
import { expect, onTestFinished, test } from "vitest";
import { createCheckpointSigner } from "../../node/src/chain/signed/checkpointTypedData.ts";
import { nameOfLog } from "../../node/src/consensus/state/beginning.ts";
import { type Digest, type Hash, hash } from "../../node/src/consensus/state/ids.ts";
import { sha256Chain } from "../../node/src/storage/digest.ts";
import { startWorld, testBootKey } from "../node/chain/nodes.ts";
import { anchor, oneLogRevision, signCheckpoint } from "./contract/checkpoints.ts";
import { emptyLedger } from "./contract/ledger.ts";
import { coldStart } from "./contract/mandates.ts";
import { register } from "./contract/roster.ts";
import { fastDigest } from "./digest.ts";

/** The beginnings are given by their positions. */
type Attempt = { readonly newest: number; readonly own: number; readonly index: number };

const steps: readonly (Attempt | "cold start")[] = [
  { newest: 0, own: 0, index: 1 },
  { newest: 0, own: 0, index: 1 },
  "cold start",
  { newest: 0, own: 0, index: 2 },
  { newest: 1, own: 1, index: 1 },
  { newest: 1, own: 0, index: 3 },
  { newest: 1, own: 1, index: 4 },
  { newest: 1, own: 0, index: 5 },
  "cold start",
  "cold start",
  { newest: 2, own: 0, index: 6 },
  { newest: 3, own: 3, index: 7 },
  { newest: 3, own: 1, index: 8 },
  { newest: 3, own: 3, index: 9 },
];

function pick(beginnings: readonly Hash[], position: number): Hash {
  return beginnings[position] ?? expect.unreachable(`there is no beginning ${position}`);
}

function toCheckpoint(
  { newest, own, index }: Attempt,
  beginnings: readonly Hash[],
  digest: Digest,
) {
  const beginning = nameOfLog(pick(beginnings, newest), pick(beginnings, own), digest);
  return { beginning, index, logRoot: hash("a1".repeat(32)), stateHash: hash("b2".repeat(32)) };
}

test.each([
  { revision: oneLogRevision, release: undefined, expected: [1, 3, 5, 7, 9] },
  { revision: 3, release: "d88a4d09" as const, expected: [1, 3, 4, 5, 7, 8, 9] },
])(
  "the model accepts the same anchors as the contract of revision $revision",
  async ({ revision, release, expected }) => {
    const world = await startWorld({ nodes: 1, genesisSize: 1, release });
    onTestFinished(() => world.stop());
    const chain = await world.register(0);
    const { wallet } = world.enclaves[0] ?? expect.unreachable();
    const member = wallet.address;
    const bootKey = testBootKey(0);
    let ledger =
      register({ id: member, bootKey }, fastDigest)(emptyLedger(1, fastDigest), 0) ??
      expect.unreachable();
    const accepted = { contract: [] as number[], model: [] as number[] };
    for (const step of steps) {
      const { mandate, beginnings } = (await chain.read()).view;
      if (step === "cold start") {
        const request = { mandate, bootKeys: [bootKey], former: pick(beginnings, 0) };
        await chain.coldStart(request);
        const call = coldStart(
          { ...request, sender: member, former: pick(ledger.beginnings, 0) },
          fastDigest,
        );
        ledger = call(ledger, 0) ?? expect.unreachable();
        continue;
      }
      const real = toCheckpoint(step, beginnings, sha256Chain);
      const signature = await createCheckpointSigner(chain, wallet)(real);
      const [outcome] = await Promise.allSettled([
        chain.anchor({ checkpoint: real, signatures: [{ slot: 0, signature }] }),
      ]);
      if (outcome.status === "fulfilled") accepted.contract.push(step.index);

      const checkpoint = toCheckpoint(step, ledger.beginnings, fastDigest);
      const signatures = [{ member, signature: signCheckpoint(member, checkpoint) }];
      const after = anchor({ checkpoint, signatures }, revision)(ledger, 0);
      if (after !== null) accepted.model.push(step.index);
      ledger = after ?? ledger;
    }
    expect(accepted).toEqual({ contract: expected, model: expected });
  },
);
