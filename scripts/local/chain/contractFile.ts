/**
 * The file to which the set-up writes the contract's address. Nodes load it as environment variables (`node
 * --env-file`).
 */
import { readFileSync } from "node:fs";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";

/** Writes the file atomically, so that no reader sees a partial file. */
export async function writeContractFile(path: string, contract: string): Promise<void> {
  await writeDurably(path, `CONTRACT_ADDRESS=${contract}\n`);
}

/** @returns `null` if there is no such file */
export function readContractFile(path: string): string | null {
  try {
    const text = readFileSync(path, "utf8");
    const contract = /^CONTRACT_ADDRESS=(0x[0-9a-fA-F]{40})$/m.exec(text)?.[1];
    if (contract === undefined) throw new Error(`${path} does not contain CONTRACT_ADDRESS`);
    return contract;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}
