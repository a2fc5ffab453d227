/** Finds the handler for a command: in etcd's API, or in the services that the node was started with. */

import type { Steps } from "../store/steps.ts";
import { chargeAnchor, chargeAnchorService } from "./anchorBudgets.ts";
import { attestRow, attestRowService } from "./attestRow.ts";
import { restoreService } from "./backup/commands.ts";
import { incompleteBackupService, recordBackup, recordBackupService } from "./backup/lastBackup.ts";
import { type RestoreOptions, restore } from "./backup/restore.ts";
import {
  recordIncompleteBackup,
  scheduleClaimService,
  updateScheduleClaim,
} from "./backup/scheduleClaim.ts";
import { compactHistory, compactHistoryService } from "./compactHistory.ts";
import { authHandlers } from "./etcd/authHandlers.ts";
import { storeHandlers } from "./etcd/storeHandlers.ts";
import { recordTokenUse, recordTokenUseService } from "./etcd/tokenUses.ts";
import type { Handlers, Outcome, Stage } from "./handlerTypes.ts";
import { recordFormats } from "./memberFormats.ts";
import { recordOsRegisters, recordOsRegistersService } from "./osRegisters.ts";
import { drop, dropService } from "./owners/drop.ts";
import { setShare, setShareService } from "./owners/setShare.ts";
import { eraseResponses, eraseResponsesService } from "./private/eraseHistory.ts";
import { recordGrants, recordGrantsService } from "./private/grants.ts";
import { raiseVersion } from "./raiseVersion.ts";
import { shareHandlers } from "./shares.ts";
import type { Transaction } from "./transaction.ts";

const builtInHandlers: Handlers = {
  "cluster-version": raiseVersion,
  [compactHistoryService]: compactHistory,
  [eraseResponsesService]: eraseResponses,
  [recordBackupService]: recordBackup,
  [incompleteBackupService]: recordIncompleteBackup,
  [scheduleClaimService]: updateScheduleClaim,
  "member-formats": recordFormats,
  [recordGrantsService]: recordGrants,
  [recordOsRegistersService]: recordOsRegisters,
  [setShareService]: setShare,
  [dropService]: drop,
  [chargeAnchorService]: chargeAnchor,
  [recordTokenUseService]: recordTokenUse,
  ...shareHandlers,
  ...storeHandlers,
  ...authHandlers,
};

export function handle(
  transaction: Transaction,
  { service, command }: { readonly service: string; readonly command: string },
  options: RestoreOptions,
  stage: Stage,
): Outcome | Steps<Outcome> {
  if (service === restoreService) return restore(transaction, command, options);
  if (service === attestRowService) return attestRow(transaction, command, options.sha256);
  const { handlers: added = {} } = options;
  const candidates = Object.hasOwn(builtInHandlers, service) ? builtInHandlers : added;
  const handler = Object.hasOwn(candidates, service) ? candidates[service] : undefined;
  if (handler === undefined) {
    const reason = `no service is named "${service}" at the leader: expected the same services at all members`;
    return { kind: "refused", reason };
  }
  return handler(transaction, command, stage);
}

/** Whether the command belongs to an added service, a restore or a drop, which may write the services' guarded keys. */
export function mayWriteGuardedKeys({ service }: { readonly service: string }): boolean {
  return service === dropService || !Object.hasOwn(builtInHandlers, service);
}
