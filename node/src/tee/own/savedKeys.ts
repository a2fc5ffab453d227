/**
 * The file in which a node saves its wallet and the shared secrets. After a rotation of the KMS root, dstack still
 * opens the instance's disk, but derives other keys. With this file the node remains the same member.
 *
 * Safety assumes: the file is on the instance's encrypted disk, beside the wallet's secret, and nobody else reads it.
 */
import { existsSync } from "node:fs";
import { z } from "zod";
import { writeDurably } from "../../lib/durableFile.ts";
import { readText } from "../../lib/textFile.ts";
import { secretsByRootSchema } from "../../runtime/secrets/secretExchange.ts";

const hex = (bytes: number) => z.string().regex(new RegExp(`^[0-9a-f]{${2 * bytes}}$`));
const savedKeysSchema = z.object({
  format: z.literal(1),
  /** The guest agent's response to GetKey, and what it was derived for. */
  wallet: z.object({
    appId: hex(20),
    path: z.string(),
    key: hex(32),
    signatureChain: z.array(hex(65)).length(2),
  }),
  secrets: secretsByRootSchema,
});

export type SavedKeys = z.infer<typeof savedKeysSchema>;
export type SavedWallet = SavedKeys["wallet"];

/** @param walletSecretFile the value of WALLET_SECRET */
export const savedKeysPath = (walletSecretFile: string): string => `${walletSecretFile}.keys`;

/**
 * @returns null if there is no file
 * @throws Error with the remedy; it never quotes the file
 */
export function readSavedKeys(file: string): SavedKeys | null {
  if (!existsSync(file)) return null;
  const parsed = savedKeysSchema.safeParse(parseJson(readText(file)));
  if (parsed.success) return parsed.data;
  throw new Error(
    "expected saved keys in format 1, as UTF-8; restore the original file, or delete it if the KMS root has not changed since this node was created",
  );
}

/** When this resolves, the file is durable. A crash leaves either the old or the new content. */
export async function writeSavedKeys(file: string, keys: SavedKeys): Promise<void> {
  await writeDurably(file, JSON.stringify(keys), { mode: 0o600, partialPath: `${file}.new` });
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
