/** Writes a real backup of an empty store, which the model's members sign and endorse. */
import assert from "node:assert";
import { hash as computeHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { Readable } from "node:stream";
import { createCheckpointSigner } from "../../../../node/src/chain/signed/checkpointTypedData.ts";
import { hash } from "../../../../node/src/consensus/state/ids.ts";
import type { BackupHeader } from "../../../../node/src/runtime/backup/format.ts";
import {
  createPrivateSeal,
  type PrivateSeal,
} from "../../../../node/src/runtime/backup/privateSeal.ts";
import { writeBackup } from "../../../../node/src/runtime/backup/writeBackup.ts";
import { createKeyListHasher } from "../../../../node/src/store/stateHash.ts";
import { createWallet } from "../../../../node/src/tee/own/wallet.ts";
import { readRoster } from "../../../../scripts/verify/receipts/roster.ts";
import { storeOptions } from "../../../support/storeCommands.ts";
import { findSeat, listServing, type Model } from "./members.ts";
import type { ModelCvm } from "./world.ts";

const { sha256 } = storeOptions;

export async function writeModelBackup(model: Model, file: string): Promise<void> {
  const signers = listServing(model);
  const [first] = signers;
  assert(first !== undefined, "a backup needs a cluster that serves");
  const roster = await readRoster(model.chain.rpc, `0x${first.appId}`);
  assert(roster.format !== 1);
  const { chainId, contract, beginning, block } = roster;
  const emptyState = createKeyListHasher(sha256).hash({ data: 1, compacted: 0 });
  const stateHash = hash(Buffer.from(emptyState, "latin1").toString("hex"));
  const index = block.number;
  const signed = { beginning: hash(beginning.slice(2)), index, logRoot: stateHash, stateHash };
  const signatures = signers.map(async (cvm) => ({
    slot: findSeat(model.roster.members, cvm)?.slot ?? 0,
    wallet: cvm.identity.wallet,
    signature: (await createCheckpointSigner(
      roster,
      createWallet(cvm.identity.key),
    )(signed)) as `0x${string}`,
  }));
  const header: BackupHeader = {
    time: await model.chain.readTimeMs(),
    version: "1.0.0",
    // The commands of 0.5.0 read this backup too.
    clusterVersion: 7,
    revision: 1,
    compacted: 0,
    index,
    hasPermissions: true,
    services: [],
    genesis: beginning,
    block: block.number,
    canRecover: true,
    certified: {
      chainId,
      contract,
      checkpoint: { beginning, index, logRoot: `0x${stateHash}`, stateHash: `0x${stateHash}` },
      signatures: await Promise.all(signatures),
    },
  };
  const endorsement = await openSeal(first).endorse(header, model.roster.recoveryCount);
  const content = { system: [], data: [], files: Readable.from([]), onLost: () => undefined };
  await writeFile(file, writeBackup({ ...content, header: { ...header, endorsement }, sha256 }));
}

/** All CVMs of an app have the same seal. */
export function openSeal({ appId, identity }: ModelCvm): PrivateSeal {
  const current = async (path: string) => ({
    secret: computeHash("sha256", `${appId} ${path}`),
    generation: 0,
    root: identity.kmsRoot,
  });
  return createPrivateSeal({
    secrets: { current, former: async () => [] },
    recipients: [],
    signers: [],
  });
}
