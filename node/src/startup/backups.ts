/** Connects backups and restores to the node's API and to the chain. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../chain/abi/membership.abi.ts";
import { type Backups, createBackups } from "../runtime/backup/backups.ts";
import { createEncrypter } from "../runtime/backup/encrypt.ts";
import { createPrivateSeal, type PrivateSeal } from "../runtime/backup/privateSeal.ts";
import { createRestores, type Restores } from "../runtime/backup/restores.ts";
import type { NodeApi } from "../runtime/nodeApi.ts";
import type { SharedSecrets } from "../runtime/secrets/sharedSecrets.ts";
import { sha256Bytes } from "../storage/digest.ts";
import type { NodeContext } from "./nodeContext.ts";
import { createRecoverySupport } from "./recoverySupport.ts";

const clusterFunction = AbiFunction.fromAbi(membershipAbi, "cluster");
const abandonedFunction = AbiFunction.fromAbi(membershipAbi, "abandonedCluster");
/** As in the contract. */
const recoveriesMax = 64n;

/** @throws RecipientError, so that a mistake shows at the start, and not at the first backup */
export async function createBackupParts(
  { config, services, nodeState }: NodeContext,
  service: NodeApi,
): Promise<{
  readonly backups: Backups;
  readonly restores: Restores;
  readonly privateSeal: PrivateSeal;
}> {
  const { backupRecipients: recipients } = config;
  if (recipients.length > 0) await createEncrypter(recipients);
  const { privateBackupRecipients, privateBackupSigners: signers } = config;
  if (privateBackupRecipients.length > 0)
    await createEncrypter(privateBackupRecipients, "PRIVATE_BACKUP_RECIPIENTS");

  async function requireSecrets(): Promise<SharedSecrets> {
    if (nodeState.secrets !== null) return nodeState.secrets.shared;
    throw new Error(`the node waits for ${nodeState.waitingFor}`);
  }

  const secrets: SharedSecrets = {
    current: async (path) => (await requireSecrets()).current(path),
    former: async (path) => (await requireSecrets()).former(path),
  };
  const privateSeal = createPrivateSeal({ secrets, recipients: privateBackupRecipients, signers });

  async function hasGenesis(contract: string, genesis: string): Promise<boolean> {
    const { chain } = nodeState;
    // Searching needs no decoding, so it works with every version of the contract, and with any other code there.
    let result = await chain?.callContract(contract, AbiFunction.encodeData(clusterFunction));
    for (let number = 1n; !result?.toLowerCase().includes(genesis.slice(2)); number += 1n) {
      if (result == null || result === "0x" || number > recoveriesMax) return false;
      const data = AbiFunction.encodeData(abandonedFunction, [number]);
      result = await chain?.callContract(contract, data);
    }
    return true;
  }

  const shared = { service, nodeState, services, privateSeal, sha256: sha256Bytes };
  return {
    privateSeal,
    backups: createBackups({ ...shared, recipients, canRecover: createRecoverySupport(nodeState) }),
    restores: createRestores({ ...shared, hasGenesis, isAllowed: config.allowsRestore }),
  };
}
