/**
 * The secret that makes a wallet belong to one instance: a random part of the path from which its key is derived.
 *
 * All instances of an app share the app key from which dstack derives their keys. They do not share the data disk,
 * which dstack encrypts for one instance. docs/security/hosts-and-network.md explains this choice and its cost.
 *
 * Safety assumes: the file is on the instance's encrypted disk, and nobody else reads it. Liveness assumes: the disk is
 * not lost. Without the file the instance has a different wallet.
 */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { syncFolder, writeDurably } from "../../lib/durableFile.ts";
import { decodeText, readBytes } from "../../lib/textFile.ts";
import type { Log } from "../../runtime/ports.ts";

/**
 * @param bytes the file's content, which a person may have restored from a backup
 * @throws Error
 */
function parseWalletSecret(bytes: Uint8Array): string {
  const secret = decodeText(bytes).trim();
  if (!/^[0-9a-f]{64}$/.test(secret))
    throw new Error("expected 64 lower-case hex digits, in UTF-8");
  return secret;
}

/**
 * Reads the secret, or creates it if there is no file. When this resolves, the file is durable.
 *
 * @param file its folder must exist: if a volume was not mounted, its folder must not be created
 * @returns 32 bytes, lower-case hex
 * @throws Error with the remedy; an existing file is never changed
 */
export async function readWalletSecret(file: string, log: Log): Promise<string> {
  try {
    if (!existsSync(file) && (await createSecretFile(file))) {
      log.info(
        { file },
        "there was no wallet secret: a new one was generated, so the wallet is new",
      );
    }
    const secret = parseWalletSecret(readBytes(file));
    // Needed also when another process has only just created the file.
    await syncFolder(dirname(file));
    return secret;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    const remedy =
      "restore the original file; without any file, the node starts with another wallet";
    throw new Error(`${reason}; ${remedy}`, { cause: error });
  }
}

/** @returns whether this process created the file; another one may have been faster */
async function createSecretFile(file: string): Promise<boolean> {
  try {
    await writeDurably(file, `${randomBytes(32).toString("hex")}\n`, {
      mode: 0o600,
      mustBeNew: true,
    });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return false;
    throw error;
  }
}
