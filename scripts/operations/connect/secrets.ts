/**
 * Passwords for the programs in a member's CVM. dstack derives each from the app's key and its name, so all members
 * have the same, and it is never sent anywhere. The programs read files, and need no access to the guest agent.
 */
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { makeFolder } from "../../../node/src/folder.ts";
import { createGuestAgent } from "../../../node/src/tee/own/agent.ts";
import type { OwnOptions } from "./options.ts";

/** Databases keep their passwords, so this must never change. No key of a node has a path that begins like it. */
const pathPrefix = "members-app/secret/";

/** @throws EnclaveError */
export async function writeSecrets({
  agent,
  secrets,
  secretsDir,
}: Omit<OwnOptions, "nodePort">): Promise<void> {
  for (const name of secrets) {
    const { key } = await createGuestAgent(agent).key(`${pathPrefix}${name}`, "secret");
    await makeFolder(secretsDir);
    // Programs of any user wait for the file, and must not find half of it.
    const file = join(secretsDir, name);
    await writeFile(`${file}.new`, Buffer.from(key).toString("hex"), { mode: 0o644 });
    await rename(`${file}.new`, file);
  }
}
