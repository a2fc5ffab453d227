/** Decides whether a contract can be recovered from a backup, and what that loses. It sends nothing. */
import { hash } from "node:crypto";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { readAppEpochs } from "../../node/src/chain/contract/appEpochs.ts";
import { readKmsRoots } from "../../node/src/chain/contract/kmsRoots.ts";
import { readRecoveries } from "../../node/src/chain/contract/recoveries.ts";
import { contractRevision, recoveryRevision } from "../../node/src/chain/contract/version.ts";
import { createViewCalls, type ViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../node/src/lib/abiDecoding.ts";
import type { BackupHeader } from "../../node/src/runtime/backup/format.ts";
import { isEndorsed } from "../../node/src/runtime/backup/privateSeal.ts";
import { toKeyringRoot } from "../../node/src/startup/keyIssuers.ts";
import type { DeclaredRecovery } from "../../node/src/stateMachine/backup/recovery.ts";
import { newestVersion } from "../../node/src/stateMachine/clusterVersion.ts";
import type { BackupSource } from "./backupFile.ts";
import { checkSignersOnChain } from "./signers.ts";
import type { RestoreSource } from "./source.ts";

export type RecoveryPlan = {
  readonly source: BackupSource;
  /** The number that the next declaration needs. */
  readonly number: number;
  /** The contract's newest recovery, if it names this file. It may be complete. */
  readonly declared: DeclaredRecovery | null;
  /** Sentences for the operator. */
  readonly losses: readonly string[];
};

/** The file or the contract rules out a recovery. Other errors come from the chain. */
export class RecoveryRefusal extends Error {}

/** The contract is too old for any recovery, which says nothing against the file. */
export class RecoveryUnsupported extends RecoveryRefusal {}

const anchorFunction = AbiFunction.fromAbi(membershipAbi, "latestAnchor");

/** @throws RecoveryRefusal, DamageError */
export async function planRecovery(
  rpc: Endpoint,
  contract: string,
  file: RestoreSource | BackupSource,
): Promise<RecoveryPlan> {
  if (!("header" in file)) {
    throw new RecoveryRefusal(
      "a snapshot of etcd's API has no signatures and no private state: expected a file from `dstack-cluster backup`",
    );
  }
  await file.checkStateHash?.();
  const { header } = file;
  const doubts = await requireOwnBackup(rpc, contract, header);
  if ((await contractRevision(rpc, contract)) < recoveryRevision) {
    throw new RecoveryUnsupported(
      "this contract was created by 0.4.0 or earlier, and cannot declare a recovery: restore the backup under a new contract, as in docs/operate/migrate.md#restore-under-a-new-contract",
    );
  }
  const calls = createViewCalls(rpc, contract);
  const lostSecrets = await requireSameKeys(calls, requireEndorsement(header).keySource);
  const recoveries = await readRecoveries(rpc, contract);
  const newest = recoveries.at(-1) ?? null;
  const declared = newest !== null && namesBackup(newest, file) ? newest : null;
  const losses = [
    `Every write after revision ${header.revision} (${new Date(header.time).toISOString()}) is lost.`,
    ...(await compareWithAnchor(calls, header, recoveries)),
    "All present memberships end, and their tokens become void. The volumes of containers are not in a backup.",
    ...lostSecrets,
    ...file.notes,
    ...doubts,
  ];
  return { source: file, number: recoveries.length + 1, declared, losses };
}

/** The argument of the contract's `declareRecovery`. `expiry` is in seconds, by the chain's clock. */
export function toRecoveryRequest(
  { source, number }: Pick<RecoveryPlan, "source" | "number">,
  { genesisSize, expiry }: { readonly genesisSize: number; readonly expiry: number | bigint },
) {
  const { certified, revision, time } = source.header;
  const { beginning, index, logRoot, stateHash } = certified.checkpoint;
  return {
    number: BigInt(number),
    checkpoint: {
      beginning: beginning as `0x${string}`,
      index: BigInt(index),
      logRoot: logRoot as `0x${string}`,
      stateHash: stateHash as `0x${string}`,
    },
    revision: BigInt(revision),
    backupTimeMs: BigInt(time),
    lostKeys: BigInt(source.lostKeys.length),
    ticketHash: hashTicket(source),
    genesisSize,
    expiry: BigInt(expiry),
  };
}

function hashTicket({ ticket }: RestoreSource): `0x${string}` {
  return `0x${hash("sha256", ticket)}`;
}

/** Members refuse a declaration with any other value, so such a one has to be replaced. */
function namesBackup(recovery: DeclaredRecovery, source: BackupSource): boolean {
  const { checkpoint, revision, backupTimeMs: time } = recovery;
  const certified = { ...source.header.certified, checkpoint };
  return (
    recovery.ticketHash === hashTicket(source) &&
    recovery.lostKeys === source.lostKeys.length &&
    isEndorsed({ ...source.header, certified, revision, time })
  );
}

/**
 * The signers may have left or been revoked since. That must not cost the last backup, and the new members accept only
 * the app's own endorsement anyway.
 *
 * @returns a warning if the signers cannot be confirmed
 */
async function requireOwnBackup(
  rpc: Endpoint,
  contract: string,
  header: BackupHeader,
): Promise<readonly string[]> {
  const { steps } = await checkSignersOnChain(header, rpc, contract);
  const failures = steps.filter(({ result }) => result === "failed");
  const foreign = failures.find(({ step }) => step === "cluster" || step === "beginning");
  if (foreign !== undefined)
    throw new RecoveryRefusal(`the backup belongs to another cluster: ${foreign.detail}`);
  const forged = failures.find(({ step }) => step.startsWith("signature"));
  if (forged !== undefined)
    throw new RecoveryRefusal(`the backup is damaged or forged: ${forged.detail}`);
  const [doubt] = failures;
  if (doubt === undefined) return [];
  return [
    `WARNING: the chain does not confirm the backup's signers (${doubt.detail}). If it is forged, the new members will refuse it.`,
  ];
}

function requireEndorsement(header: BackupHeader) {
  const { endorsement, clusterVersion, version } = header;
  if (endorsement === undefined) {
    throw new RecoveryRefusal(
      "no member has endorsed this backup for a recovery: expected one that 0.5.0 or later wrote while no rotation of keys was under way",
    );
  }
  if (!isEndorsed(header))
    throw new RecoveryRefusal("the backup is damaged or forged: its endorsement is wrong");
  if (clusterVersion > newestVersion)
    throw new RecoveryRefusal(`${version} wrote this backup: expected that release or a later one`);
  return endorsement;
}

/** @returns what is lost of earlier rotations */
async function requireSameKeys(calls: ViewCalls, keySource: string): Promise<readonly string[]> {
  const { roots = [], generation = 0 } = (await readKmsRoots(calls, "latest")) ?? {};
  const { oldest = 0, current = 0 } = (await readAppEpochs(calls, "latest")) ?? {};
  const [kmsRoot, ...laterRoots] = roots;
  if (kmsRoot === undefined || toKeyringRoot({ kmsRoot, appEpoch: oldest }) !== keySource) {
    throw new RecoveryRefusal(
      "the KMS root or the app's key was rotated after this backup, so new members could not open it: expected a backup from after the rotation; if you have none, see docs/operate/recover.md#rotated-keys",
    );
  }
  if (laterRoots.length > 0 || current !== oldest) {
    throw new RecoveryRefusal(
      "a rotation of the KMS root or the app's key is unfinished, so new members may get other keys than this backup needs: undo it first, as in docs/operate/recover.md#rotated-keys",
    );
  }
  if (generation === 0) return [];
  return [
    "The secrets from before the last rotation of keys are lost, with whatever they still encrypt, and any funds in their wallets.",
  ];
}

async function compareWithAnchor(
  { callAt }: ViewCalls,
  { certified, endorsement }: BackupHeader,
  recoveries: readonly DeclaredRecovery[],
): Promise<readonly string[]> {
  const ending = recoveries[endorsement?.recoveries ?? 0];
  const present = decodeResult(anchorFunction, await callAt(anchorFunction, [], "latest"));
  const anchor = ending === undefined ? present : ending.abandonedAnchor;
  const entries = Number(anchor?.index ?? 0) - certified.checkpoint.index;
  const distance =
    entries > 0
      ? `The backup is ${entries.toLocaleString("en")} log entries behind the last anchor of its log, in block ${anchor?.blockNumber}.`
      : "The chain has no anchor after the backup, so it does not show how many writes are lost.";
  if (ending === undefined) return [distance];
  return [
    distance,
    `A further recovery from it also loses everything that was written since recovery ${ending.number}.`,
  ];
}
