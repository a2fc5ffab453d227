/** The wallet of a cluster's member, for a worker that runs beside it. */

import { readText } from "../../../../node/src/lib/textFile.ts";
import type { Signer } from "../../../../node/src/services/signed.ts";
import { readSavedKeys, savedKeysPath } from "../../../../node/src/tee/own/savedKeys.ts";
import { openCandidateEnclave } from "../../../contracts/candidates.ts";
import { UsageError } from "../../../lib/command.ts";
import { describeError } from "../../../lib/failure.ts";

const timeoutMs = 10_000;

/** @param secretFile the node's WALLET_SECRET; undefined: it has none @throws UsageError */
export async function openMemberWallet(
  endpoint: string,
  secretFile: string | undefined,
): Promise<Signer> {
  try {
    const walletSecret = secretFile === undefined ? null : readWalletSecret(secretFile);
    const savedWallet =
      secretFile === undefined ? undefined : readSavedKeys(savedKeysPath(secretFile))?.wallet;
    return (await openCandidateEnclave({ endpoint, timeoutMs, walletSecret, savedWallet })).wallet;
  } catch (error) {
    throw new UsageError(`--agent ${endpoint}: ${describeError(error)}`);
  }
}

/** A worker does not generate a secret if the file is missing, because a new secret would give another wallet. */
function readWalletSecret(file: string): string {
  const text = readText(file).trim();
  if (/^[0-9a-f]{64}$/.test(text)) return text;
  throw new Error(`expected 64 lower-case hex digits in ${file}, as UTF-8`);
}
