/** Takes backups at this member. They stop no writes. */

import { createHash } from "node:crypto";
import type { AnyService } from "../../framework/anyService.ts";
import { bindReadOnlyTables } from "../../framework/readOnlyTables.ts";
import {
  encodeLastBackup,
  incompleteBackupService,
  type LastBackup,
  recordBackupService,
} from "../../stateMachine/backup/lastBackup.ts";
import { isRestoring, readIndexOffset } from "../../stateMachine/backup/progress.ts";
import { readCompletedRecovery } from "../../stateMachine/backup/recovery.ts";
import { isSwitchDue } from "../../stateMachine/backup/switchToStaged.ts";
import { readClusterVersion } from "../../stateMachine/clusterVersion.ts";
import { createLookup, isEnabled } from "../../stateMachine/etcd/rights.ts";
import type { Bytes } from "../../store/bytes.ts";
import type { Sha256 } from "../../store/stateTree.ts";
import type { Steps } from "../../store/steps.ts";
import type { Moment, Store } from "../../store/store.ts";
import { ValueUnavailableError } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { CallError, overloaded } from "../calls/calls.ts";
import { clientWork } from "../lib/clientWork.ts";
import type { NodeApi } from "../nodeApi.ts";
import type { NodeState } from "../nodeState.ts";
import { encrypt } from "./encrypt.ts";
import type { BackupHeader, BackupSummary } from "./format.ts";
import { describeContract } from "./lastSigned.ts";
import { selectPrivateRecords } from "./privateRecords.ts";
import type { PrivateSeal } from "./privateSeal.ts";
import { listRescuedState, type RescueDetails } from "./rescue.ts";
import { type CheckSeal, createSealCheck } from "./sealCheck.ts";
import { listSignedState, type SignedState } from "./signedState.ts";
import { type BackupContent, writeBackup } from "./writeBackup.ts";

export type OpenBackup = {
  readonly header: BackupHeader;
  /** The bytes of the file. Read them once. @throws ValueUnavailableError */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Complete once all chunks are read. */
  summarize(): BackupSummary;
  /** The keys whose values the backup lacks. Only root may see them. Complete once all chunks are read. */
  readonly lostKeys: readonly Bytes[];
  /** Always call this. Until then the member keeps the backup's values, even if they are deleted. */
  close(): void;
};

export type BackupRequest = {
  /** Otherwise a lost value ends the backup, because a plain download would take the file for complete. */
  readonly acceptsLostValues?: boolean;
  /** Takes all that this member has, which needs no quorum (rescue.ts). */
  readonly isRescue?: boolean;
};

export type Backups = {
  /**
   * By default the backup contains every write that was acknowledged before this call. It checks no permission.
   * @throws CallError; ProofError
   */
  open(request?: BackupRequest): Promise<OpenBackup>;
  /** Call this once a backup is safely stored. @throws CallError */
  record(backup: LastBackup): Promise<void>;
  readonly checkSeal: CheckSeal;
  /** Whether the contract can declare a recovery; null if the chain does not respond. */
  readonly canRecover: () => Promise<boolean | null>;
};

export type BackupsOptions = {
  readonly service: Pick<NodeApi, "command" | "query" | "store" | "getServiceContext" | "timeMs">;
  readonly nodeState: NodeState;
  readonly services: readonly AnyService[];
  readonly recipients: readonly string[];
  readonly privateSeal: PrivateSeal;
  readonly canRecover: Backups["canRecover"];
  readonly sha256: Sha256;
};

/** Each backup keeps a list of all keys in memory, and up to one uploaded file. */
const openBackupsMax = 2;
const internal = { caller: null, idempotencyKey: null };

export function createBackups(options: BackupsOptions): Backups {
  const { service, nodeState, recipients } = options;
  let openCount = 0;
  return {
    checkSeal: createSealCheck(options.privateSeal, options.sha256),
    canRecover: options.canRecover,
    async open(request = {}) {
      if (recipients.length === 0 && nodeState.attestationRoot !== "other") {
        const reason =
          "a backup would leave the enclave unencrypted: create a key with `age-keygen`, and deploy the members with its public key in BACKUP_RECIPIENTS";
        throw new CallError({ code: "command.refused", reason }, reason);
      }
      if (openCount >= openBackupsMax) throw overloaded("backups");
      openCount += 1;
      try {
        const state = await (request.isRescue === true ? readRescuedState : readState)(options);
        const sealedState = await sealPrivateState(options, await endorse(options, state)).catch(
          (error: unknown) => {
            state.release();
            throw error;
          },
        );
        let isClosed = false;
        return encodeState({ ...options, ...request }, sealedState, () => {
          if (isClosed) return;
          isClosed = true;
          openCount -= 1;
          state.release();
        });
      } catch (error) {
        openCount -= 1;
        throw error;
      }
    },
    async record(backup) {
      const command = encodeLastBackup(backup);
      const name = backup.lacks === undefined ? recordBackupService : incompleteBackupService;
      await service.command({ ...internal, service: name, command }, true);
    },
  };
}

type Details = Omit<BackupHeader, "certified"> & {
  readonly fileNames: readonly string[];
  readonly recoveries: number;
};

async function readState(options: BackupsOptions): Promise<SignedState<Details>> {
  const { service, nodeState } = options;
  const hasPermissions = await service.query("linearizable", (_store, _moment, lookup) =>
    isEnabled(lookup),
  );
  const { member } = nodeState;
  const view = member?.chainView()?.view;
  if (member === null || view === undefined) {
    const reason = "the contract has not been read yet";
    throw new CallError({ code: "node.unavailable", reason }, reason);
  }
  // Every release accepts this command, and it changes nothing.
  const noChange = { ...internal, service: "cluster-version", command: "0" };
  const requestCheckpoint = () => service.command(noChange, true);

  return await listSignedState({ ...member.signing, requestCheckpoint }, (store, moment) =>
    readDetails(
      options,
      { store, moment },
      {
        time: Math.round(service.timeMs()),
        index: member.replicated.appliedIndex(),
        hasPermissions,
        ...describeContract(view),
      },
    ),
  );
}

async function readRescuedState(options: BackupsOptions): Promise<SignedState<Details>> {
  const { service, nodeState } = options;
  const hasPermissions = await service.store.read("uncommitted", (store, moment, lookup) => {
    // The restored users are not readable yet, so the caller's permission was checked without them.
    if (isSwitchDue(store, moment.system)) throw refuseUnfinishedRestore();
    return isEnabled(lookup);
  });
  if (nodeState.member === null) {
    const reason = "the disk has not been read yet";
    throw new CallError({ code: "node.unavailable", reason }, reason);
  }
  return await listRescuedState(nodeState.member.rescue, (state, details) =>
    readDetails(options, state, { ...details, hasPermissions }),
  );
}

function* readDetails(
  { nodeState, services }: BackupsOptions,
  { store, moment }: { readonly store: Store; readonly moment: Moment },
  known: RescueDetails & Pick<Details, "hasPermissions">,
): Steps<Details> {
  const lookup = createLookup(store, moment.system);
  if (isRestoring(lookup)) throw refuseUnfinishedRestore();
  const uploader = services.find((definition) => definition.options.uploads !== undefined);
  const tables = uploader && bindReadOnlyTables(uploader, store, moment);
  return {
    ...known,
    version: nodeState.version,
    clusterVersion: readClusterVersion(store, moment),
    revision: moment.data,
    compacted: moment.compacted,
    index: readIndexOffset(lookup) + known.index,
    hasPermissions: known.hasPermissions || isEnabled(lookup),
    recoveries: readCompletedRecovery(lookup)?.number ?? 0,
    services: services.map(({ name }) => name),
    fileNames: yield* uploader?.options.uploads?.list(tables as never, known.time) ?? listNoFiles(),
  };
}

function refuseUnfinishedRestore(): CallError {
  const reason = "this member has not finished a restore: use the backup that was being restored";
  return new CallError({ code: "command.refused", reason }, reason);
}

function* listNoFiles(): Steps<readonly string[]> {
  yield;
  return [];
}

/** A rotation can leave the key unavailable. The backup is then still of use under a new contract. */
async function endorse(
  { privateSeal, canRecover }: BackupsOptions,
  state: SignedState<Details>,
): Promise<SignedState<Details>> {
  const { extra, certified } = state;
  const endorsement = await privateSeal
    .endorse({ ...extra, certified }, extra.recoveries)
    .catch(() => undefined);
  return { ...state, extra: { ...extra, endorsement, canRecover: await canRecover() } };
}

type SealedState = SignedState<Details> & Pick<BackupContent, "sealed">;

/** Takes the private records out of the state's lists. */
async function sealPrivateState(
  { services, privateSeal }: BackupsOptions,
  state: SignedState<Details>,
): Promise<SealedState> {
  const { open, sealed: records } = await clientWork.runSteps(
    selectPrivateRecords(state, services),
  );
  const count = records.data.length + records.system.length;
  if (count === 0) return state;
  const { chainId, contract, checkpoint } = state.certified;
  const { index, genesis } = state.extra;
  const cluster = { chainId, contract, genesis };
  const sealer = await privateSeal.createSealer({
    stateHash: checkpoint.stateHash,
    index,
    cluster,
  });
  const sizes = { records: count, keys: records.data.length, memoryBytes: records.memoryBytes };
  const extra = { ...state.extra, private: { ...sealer.seal, ...sizes } };
  return { ...state, ...open, extra, sealed: { records, sealer } };
}

function encodeState(
  { service, services, recipients, sha256, acceptsLostValues }: BackupsOptions & BackupRequest,
  { certified, system, data, sealed, extra }: SealedState,
  close: () => void,
): OpenBackup {
  const { fileNames, recoveries: _, ...details } = extra;
  const header = { ...details, certified };
  const missingFiles: string[] = [];
  const hash = createHash("sha256");
  const lostKeys: Bytes[] = [];
  let bytes = 0;

  function onLost({ key, modRevision }: Version): void {
    if (acceptsLostValues !== true) throw new ValueUnavailableError(modRevision);
    lostKeys.push(key);
  }

  async function* readFiles() {
    const uploader = services.find((definition) => definition.options.uploads !== undefined);
    if (uploader?.options.uploads === undefined) return;
    const context = service.getServiceContext(uploader);
    for (const name of fileNames) {
      // One file whose holders are all down must not cost the backup of everything else.
      const parts = await uploader.options.uploads.read(name, context as never).catch(() => null);
      if (parts === null) missingFiles.push(name);
      else yield { name, parts };
    }
  }

  async function* readChunks(): AsyncGenerator<Uint8Array, void> {
    const files = readFiles();
    const plaintext = writeBackup({ header, system, data, sealed, files, sha256, onLost });
    for await (const chunk of recipients.length > 0 ? encrypt(recipients, plaintext) : plaintext) {
      hash.update(chunk);
      bytes += chunk.length;
      yield chunk;
    }
  }

  return {
    header,
    chunks: readChunks(),
    summarize: () => ({
      time: header.time,
      revision: header.revision,
      keys: data.length - lostKeys.length,
      files: fileNames.length - missingFiles.length,
      missingFiles,
      lostValues: lostKeys.length,
      rescue: header.rescue,
      recipients,
      bytes,
      ...(header.private && { private: header.private }),
      canRecover: header.canRecover,
      isEndorsed: header.endorsement !== undefined,
      sha256: hash.copy().digest("hex"),
    }),
    lostKeys,
    close,
  };
}
