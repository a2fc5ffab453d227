/**
 * The state of the store's files, as `/health?verbose` shows it. It does not decide the status code: a member with
 * damaged values still serves all other keys, and an orchestrator that restarted it would only delay the repair.
 */
import type { FileIntegrity } from "../state/storeFiles.ts";

/** `ok` means that this disk is known to hold every value, so that this member does not depend on any other's. */
export type FilesHealth = FileIntegrity & { readonly ok: boolean; readonly reason?: string };

export function getFilesHealth(integrity: FileIntegrity): FilesHealth {
  const { damagedValues, missingValues, uncheckedBytes } = integrity;
  const repairingCount = damagedValues - missingValues;
  const problems = [
    missingValues > 0 && `damaged values that could not be repaired: ${missingValues}`,
    repairingCount > 0 && `damaged values that are being repaired: ${repairingCount}`,
    uncheckedBytes > 0 && `values that are not checked yet: ${Math.ceil(uncheckedBytes / 1e6)} MB`,
  ].filter((problem) => problem !== false);
  if (problems.length === 0) return { ok: true, ...integrity };
  return { ok: false, reason: problems.join("; "), ...integrity };
}
