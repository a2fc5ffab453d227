/** An operator's keystore, created with the same command that a person uses. */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { foundryProgram } from "../../../scripts/lib/foundry.ts";

export type Keystore = { readonly options: readonly string[] };

/** The key of anvil's second account, which has ether there. */
const key = "0x59c6995e998f97a5a0044966f0945389dc9e86dae88c7a8412f4603b6b78690d";

export async function importKeystore(folder: string): Promise<Keystore> {
  const passwordFile = join(folder, "password");
  await writeFile(passwordFile, "secret");
  const args = ["--keystore-dir", folder, "--private-key", key, "--unsafe-password", "secret"];
  await promisify(execFile)(foundryProgram("cast"), ["wallet", "import", "operator", ...args]);
  return { options: ["--keystore", join(folder, "operator"), "--password-file", passwordFile] };
}
