/**
 * Passwords for the programs in a member's CVM. All members have the same passwords. They come from the node, which
 * keeps them through a rotation of the KMS root. The programs read the passwords from files, and need no access to the
 * guest agent.
 */

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { writeDurably } from "../../node/src/lib/durableFile.ts";
import { ticketPath } from "../../node/src/runtime/secrets/appSecretPaths.ts";
import { createGuestAgent } from "../../node/src/tee/own/agent.ts";
import { postPinned } from "../clusterAccess/request.ts";
import { anyKey } from "../clusterAccess/tls.ts";
import type { OwnOptions } from "./options.ts";

const responseSchema = z.object({ secret: z.string().regex(/^[0-9a-f]{64}$/) });

/** @throws EnclaveError; Error if the node does not supply a secret yet */
export async function writeSecrets(
  node: URL,
  { agent, secrets, secretsDir }: Omit<OwnOptions, "nodePort">,
): Promise<void> {
  for (const name of secrets) {
    const { key } = await createGuestAgent(agent).key(ticketPath, "secret");
    const body = { name, ticket: key.toHex() };
    const url = new URL("/@cluster/admission/secret", node);
    const { secret } = await postPinned(url, body, { pin: anyKey }, responseSchema);
    await mkdir(secretsDir, { recursive: true });
    // Write atomically: programs of any user wait for the file, and must not read a partly written one.
    const file = join(secretsDir, name);
    await writeDurably(file, secret, { mode: 0o644 });
  }
}
