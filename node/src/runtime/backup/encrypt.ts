/** Encrypts a backup with age (https://age-encryption.org/v1). The library is loaded only if there are recipients. */
import { ClusterError } from "../../errors.ts";

export class RecipientError extends ClusterError<{ readonly code: "backup.recipient" }> {}

/** A plugin's name stands between two ones, and a key has none. The library knows `pq`, `tag` and `tagpq`. */
const pluginRecipient = /^age1(?!(?:pq|tag|tagpq)1)[a-z0-9]+1[a-z0-9]{50,}$/;
const pluginProblem =
  "members run no plugins of age; for a hardware token, use its recipient of the form age1tag1…";

/** @throws RecipientError, for example if a typing mistake has broken a recipient's checksum */
export async function createEncrypter(
  recipients: readonly string[],
  variable = "BACKUP_RECIPIENTS",
) {
  const { Encrypter } = await import("age-encryption");
  const encrypter = new Encrypter();
  for (const recipient of recipients) {
    try {
      encrypter.addRecipient(recipient);
    } catch {
      const reason = pluginRecipient.test(recipient)
        ? pluginProblem
        : "check it for a typing mistake";
      const message = `${variable}: expected public keys as \`age-keygen\` prints them, got ${recipient}: ${reason}`;
      throw new RecipientError({ code: "backup.recipient" }, message);
    }
  }
  return encrypter;
}

export async function* encrypt(
  recipients: readonly string[],
  plaintext: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  const encrypter = await createEncrypter(recipients);
  yield* await encrypter.encrypt(ReadableStream.from(plaintext));
}
