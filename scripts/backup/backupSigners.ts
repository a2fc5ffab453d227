/** Checks the signers of a backup against the contract or the saved roster that the options name. */
import type { BackupHeader } from "../../node/src/runtime/backup/format.ts";
import { findContract } from "../clusterAccess/find.ts";
import type { ChainOptions, LocalOptions } from "../clusterAccess/options.ts";
import { UsageError } from "../lib/command.ts";
import { ChangeError, describeError } from "../lib/failure.ts";
import { loadRoster } from "../verify/receipts/roster.ts";
import { checkSigners, checkSignersOnChain, type SignerVerdict } from "./signers.ts";

export type SignerOptions = LocalOptions & ChainOptions & { readonly roster?: string | undefined };

const callTimeoutMs = 10_000;

/** Without any of the options, it uses the local cluster's contract. */
export async function checkBackupSigners(
  header: BackupHeader,
  { dataDir, compose, roster, rpc, contract }: SignerOptions,
): Promise<SignerVerdict> {
  if (roster !== undefined) {
    const saved = await loadRoster(roster).catch((cause: unknown) => {
      throw new UsageError(describeError(cause), { cause });
    });
    return await checkSigners(header, saved);
  }
  const chain = { ...(rpc && { rpc }), ...(contract && { contract }) };
  const found = await findContract({ dataDir, compose, ...chain }, callTimeoutMs).catch(
    (cause: unknown) => {
      if (!(cause instanceof ChangeError)) throw cause;
      throw new UsageError(
        `the file is undamaged, but no local cluster runs whose contract could confirm its signers: expected --rpc URL and --contract ADDRESS, or --roster FILE`,
        { cause },
      );
    },
  );
  return await checkSignersOnChain(header, found.rpc, found.contract);
}
