/** Root's password in the production shape. It is generated once, and kept in the data directory. */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { writeDurably } from "../../node/src/lib/durableFile.ts";
import { readText } from "../../node/src/lib/textFile.ts";
import type { Layout } from "../clusterAccess/layout.ts";
import { StartError } from "../lib/failure.ts";

export type RootPassword = {
  readonly password: string;
  /** The value of the nodes' `ROOT_PASSWORD`. */
  readonly hash: string;
};

/** @throws StartError if the file holds no password */
export async function obtainRootPassword({ rootPassword: file }: Layout): Promise<RootPassword> {
  if (!existsSync(file))
    await writeDurably(file, `${randomBytes(16).toString("hex")}\n`, { mode: 0o600 });
  const password = readText(file).trim();
  if (!/^[^\0]+$/.test(password))
    throw new StartError(
      `${file} has no password; expected root's password in UTF-8, or use --fresh to start over`,
    );
  // Loaded only now, because it would delay every other start.
  const { hashPassword } = await import("../../node/src/http/etcd/passwords.ts");
  // A deployed cluster has the same hash after every restart, so the salt is fixed.
  return { password, hash: await hashPassword(password, Buffer.alloc(16)) };
}
