import { randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { Decrypter, Encrypter, generateIdentity, identityToRecipient } from "age-encryption";
import { expect, test } from "vitest";
import { decryptAge } from "../../../scripts/backup/ageStream.ts";

const identity = await generateIdentity();
const [encrypter, decrypter] = [new Encrypter(), new Decrypter()];
encrypter.addRecipient(await identityToRecipient(identity));
decrypter.addIdentity(identity);

const chunkBytes = 65_536;
const decrypt = (...parts: Uint8Array[]) =>
  buffer(decryptAge(ReadableStream.from(parts), decrypter));

test.each([0, 1, chunkBytes, chunkBytes + 1, 2 * chunkBytes])(
  "a file of %i bytes from the age library is decrypted",
  async (bytes) => {
    const plaintext = randomBytes(bytes);
    expect(plaintext.equals(await decrypt(await encrypter.encrypt(plaintext)))).toBe(true);
  },
);

test("a file is refused if its chunks are cut, added, swapped or changed", async () => {
  const file = await encrypter.encrypt(randomBytes(3 * chunkBytes));
  const size = chunkBytes + 16;
  const [head, last] = [file.subarray(0, -3 * size), file.subarray(-size)];
  const [first, second] = [file.subarray(-3 * size, -2 * size), file.subarray(-2 * size, -size)];
  await expect(decrypt(head, first, second, last)).resolves.toHaveLength(3 * chunkBytes);
  const damagedFiles = [
    [head.subarray(0, 50)],
    [head],
    [head, first, second],
    [head, second, first, last],
    [head, first.with(7, ~(first[7] ?? 0)), second, last],
    [file, Uint8Array.of(0)],
  ];
  for (const parts of damagedFiles) await expect(decrypt(...parts)).rejects.toThrow();
});
