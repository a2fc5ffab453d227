/** Decrypts a file that is encrypted with age. The plaintext is never stored. */
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { readArgumentFile } from "../lib/givenFile.ts";
import { CopyError, type Input } from "../store/input.ts";
import { decryptAge } from "./ageStream.ts";
import { DamageError } from "./frames.ts";

/**
 * @param identityFile as `age-keygen` writes it
 * @returns an input whose reads throw DamageError, and UsageError if the identity does not fit
 */
export async function decryptInput(input: Input, identityFile: string): Promise<Input> {
  const decrypter = await loadIdentities(identityFile);
  return {
    [Symbol.asyncDispose]: input[Symbol.asyncDispose],
    async *read() {
      try {
        yield* decryptAge(input.read(), decrypter);
      } catch (error) {
        const isReadError = error instanceof CopyError || (error as NodeJS.ErrnoException).syscall;
        if (error instanceof DamageError || isReadError) throw error;
        if (!describeError(error).includes("no identity matched"))
          throw new DamageError(`it cannot be decrypted (${describeError(error)})`);
        throw new UsageError(
          `no key in ${identityFile} opens the backup: expected the private key of one of the old cluster's BACKUP_RECIPIENTS; if it is that key, the start of the backup is damaged`,
        );
      }
    },
  };
}

/** No message quotes the file, because it holds secrets. */
async function loadIdentities(file: string) {
  const { Decrypter } = await import("age-encryption");
  const decrypter = new Decrypter();
  const lines = readArgumentFile(file, "--identity").split("\n");
  const identities = lines
    .map((line) => line.trim())
    .filter((line) => line.startsWith("AGE-SECRET-KEY-"));
  if (identities.length === 0) {
    throw new UsageError(
      `--identity ${file}: expected a line that begins with AGE-SECRET-KEY-, in UTF-8 as \`age-keygen\` writes it; for any other kind of key, pipe \`age -d\` into this command, with - as the file`,
    );
  }
  for (const identity of identities) {
    try {
      decrypter.addIdentity(identity);
    } catch {
      throw new UsageError(
        `--identity ${file}: a key is damaged: expected it as \`age-keygen\` wrote it`,
      );
    }
  }
  return decrypter;
}
