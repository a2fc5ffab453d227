/**
 * Passwords for the programs in a member's CVM. dstack derives each password from the app's key and the password's
 * name, so all members have the same password, and it is never sent anywhere. The programs read the passwords from
 * files, and need no access to the guest agent.
 */
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { makeFolder } from "../../../node/src/folder.ts";
import { createGuestAgent } from "../../../node/src/tee/own/agent.ts";
import type { OwnOptions } from "./options.ts";

/**
 * The prefix of the key derivation path. Databases store their passwords, so it must never change. None of the node's
 * own keys has a path with this prefix.
 */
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
    // Write atomically: programs of any user wait for the file, and must not read a partly written one.
    const file = join(secretsDir, name);
    await writeFile(`${file}.new`, Buffer.from(key).toString("hex"), { mode: 0o644 });
    await rename(`${file}.new`, file);
  }
}
