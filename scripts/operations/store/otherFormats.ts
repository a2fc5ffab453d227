/** Recognises files that operators mistake for the output of `store save`, and says what to do with each. */
import type { Input } from "./input.ts";

const restoreThroughEtcd =
  "restore it with `etcdutl snapshot restore`, start etcd on the result, and run `dstack-cluster store save --url …` against that";
const pipeThrough = (program: string) => `run \`${program} FILE | dstack-cluster store restore -\``;

/** `signature` matches the hex digits of the file's first bytes. */
const formats: readonly { readonly signature: RegExp; readonly advice: string }[] = [
  { signature: /^1f8b/, advice: `it is compressed with gzip; ${pipeThrough("gzip -dc")}` },
  { signature: /^28b52ffd/, advice: `it is compressed with zstd; ${pipeThrough("zstd -dc")}` },
  { signature: /^fd377a585a00/, advice: `it is compressed with xz; ${pipeThrough("xz -dc")}` },
  // "age-encryption.org"
  {
    signature: /^6167652d656e6372797074696f6e2e6f7267/,
    advice: `it is encrypted with age; ${pipeThrough("age -d")}`,
  },
  // The magic number of bbolt follows the header of the first page.
  { signature: /^.{32}edda0ced/, advice: `it is a snapshot of etcd; ${restoreThroughEtcd}` },
  // The layout's version, and the high byte of a revision.
  {
    signature: /^02(?:..){0,5}00/,
    advice:
      "it is this cluster's response to `etcdctl snapshot save`, which cannot be restored; use a file from `dstack-cluster store save`, or a member's data directory",
  },
];

/** @returns null if the format is not one of these */
export async function describeOtherFormat(input: Input): Promise<string | null> {
  for await (const chunk of input.read()) {
    const start = Buffer.from(chunk.subarray(0, 32)).toString("hex");
    return formats.find(({ signature }) => signature.test(start))?.advice ?? null;
  }
  return null;
}
