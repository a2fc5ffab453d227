/** Recognises the format of a file, decrypts it if need be, and checks all of it. */
import { createCipheriv, randomBytes } from "node:crypto";
import { magic, privateMagic } from "../../node/src/runtime/backup/format.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { isDirectory } from "../store/directory.ts";
import { type Input, openInput } from "../store/input.ts";
import { readStart, recogniseFormat } from "../store/restoreFormats.ts";
import { type BackupSource, checkBackupFile } from "./backupFile.ts";
import { readClusterSnapshot } from "./clusterSnapshot.ts";
import { decryptInput } from "./decrypt.ts";
import { readEtcdSnapshot } from "./etcdSnapshot.ts";
import { DamageError } from "./frames.ts";
import { withSnapshotFile } from "./snapshotFile.ts";
import { checkSnapshot, type SnapshotOptions } from "./snapshotSource.ts";
import type { RestoreSource } from "./source.ts";

export type SourceOptions = SnapshotOptions & {
  /** `-` is the standard input. */
  readonly file: string;
  /** A file with age identities. */
  readonly identity?: string | undefined;
  /** Whether to check a backup only for damage, because the members that restore it compute its state hash. */
  readonly defersStateHash?: boolean;
};

/**
 * Calls `use` with the checked file, which stays open until then.
 * @throws UsageError if the file cannot be opened, or has another format; Error if it is damaged
 */
export async function withSource<Result>(
  options: SourceOptions,
  use: (source: RestoreSource | BackupSource) => Promise<Result>,
): Promise<Result> {
  const { file } = options;
  if (isDirectory(file)) {
    throw new UsageError(
      `${file} is a folder: expected a backup; \`dstack-cluster store restore ${file}\` reads the keys from a member's data directory`,
    );
  }
  await using input = await openInput(file).catch((cause: unknown) => {
    throw new UsageError(describeError(cause), { cause });
  });
  try {
    return await withCheckedInput(requireUnchanged(input), options, use);
  } catch (cause) {
    if (!(cause instanceof DamageError)) throw cause;
    throw new Error(`${nameFile(file)} is damaged: ${cause.message}; use another backup`, {
      cause,
    });
  }
}

async function withCheckedInput<Result>(
  input: Input,
  options: SourceOptions & { readonly isDecrypted?: boolean },
  use: (source: RestoreSource) => Promise<Result>,
): Promise<Result> {
  const { file, identity, defersStateHash = false, isDecrypted = false } = options;
  const start = await readStart(input);
  const format = recogniseFormat(start);
  // Decryption finds any damage, so the checksum would add nothing to it.
  const checks = { stateHash: !defersStateHash, checksum: !(defersStateHash && isDecrypted) };
  if (start.startsWith(magic) || start.startsWith(privateMagic))
    return await use(await checkBackupFile(input, checks));
  if (format === "etcdSnapshot" || format === "clusterSnapshot") {
    const read = format === "etcdSnapshot" ? readEtcdSnapshot : readClusterSnapshot;
    return await withSnapshotFile(input, async (snapshotFile) =>
      use(await checkSnapshot(snapshotFile, await read(snapshotFile), options)),
    );
  }
  if (format !== "age") throw new UsageError(`${nameFile(file)}: ${describeFormat(start)}`);
  if (identity === undefined) {
    throw new UsageError(
      `${nameFile(file)} is encrypted: expected --identity, a file with the private key of one of the old cluster's BACKUP_RECIPIENTS`,
    );
  }
  const decrypted = await decryptInput(input, identity);
  const name = `the decrypted content of ${nameFile(file)}`;
  return await withCheckedInput(
    decrypted,
    { ...options, file: name, identity: undefined, isDecrypted: true },
    use,
  );
}

function describeFormat(start: string): string {
  const expected = "expected a file from `dstack-cluster backup` or `etcdctl snapshot save`";
  if (start === "") return `it is empty; ${expected}`;
  if (recogniseFormat(start) === "backup")
    return "it is a backup in a later format, or damaged; expected the release that wrote it";
  return `it is not a backup, or its start is damaged; ${expected}. Unpack a compressed file first, and give saved keys to \`dstack-cluster store restore\``;
}

/**
 * A file is checked first, and read again for the restore. If it changed in between, unchecked keys would be written.
 * Every read of a file has the same chunks, so their tags can be compared. snapshotFile.ts checks `readAt`.
 *
 * The tags are GMACs, which are ten times as fast as SHA-256. They never leave this process, so one nonce is enough.
 */
function requireUnchanged(input: Input): Input {
  const tags: string[] = [];
  const [key, nonce] = [randomBytes(32), randomBytes(12)];
  return {
    ...input,
    async *read() {
      let index = 0;
      for await (const chunk of input.read()) {
        const mac = createCipheriv("aes-256-gcm", key, nonce).setAAD(chunk);
        mac.final();
        const tag = mac.getAuthTag().toString("base64");
        tags[index] ??= tag;
        if (tags[index] !== tag) throw new DamageError("it changed while it was read");
        index += 1;
        yield chunk;
      }
    },
  };
}

function nameFile(file: string): string {
  return file === "-" ? "the input" : file;
}
