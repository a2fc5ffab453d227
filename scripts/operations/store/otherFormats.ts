/** Recognises the files that operators pass to `restore` and `store restore`, and says what to do with a wrong one. */
import { magicPrefix } from "../../../node/src/runtime/backup/format.ts";
import type { Input } from "./input.ts";

export type RestoreCommand = "restore" | "store restore";

type Format = {
  /** Matches the file's first bytes, with one character per byte. */
  readonly matches: (start: string) => boolean;
  /** Completes "it is …". */
  readonly description: string;
} & (
  | { readonly command: RestoreCommand }
  /** A program that writes the content to its standard output. */
  | { readonly unpacker: string }
);

/** Enough for the header of a tar archive. */
const startBytes = 512;

const formats = {
  // First, because an archive begins with the name of a file, which can be anything.
  tar: {
    matches: (start) => start.startsWith("ustar", 257),
    description: "a tar archive, which must contain only that file",
    unpacker: "tar -xOf",
  },
  backup: {
    matches: startsWith(magicPrefix),
    description: "a file from `dstack-cluster backup`",
    command: "restore",
  },
  etcdSnapshot: {
    // The magic number of bbolt follows the header of the first page.
    matches: (start) => start.startsWith("\xed\xda\x0c\xed", 16),
    description: "a snapshot of etcd",
    command: "restore",
  },
  clusterSnapshot: {
    // The layout's version, and the high byte of the internal keys' revision.
    matches: (start) => start.startsWith("\x02") && start.startsWith("\0", 7),
    description: "a cluster's response to `etcdctl snapshot save`",
    command: "restore",
  },
  savedKeys: {
    // An editor may have added a byte-order mark, or saved the file as UTF-16.
    matches: (start) =>
      /^[^"]{0,8}"format": ?"dstack-cluster store/.test(start.replaceAll("\0", "")),
    description: "a file from `dstack-cluster store save`",
    command: "store restore",
  },
  age: {
    matches: startsWith("age-encryption.org/"),
    description: "encrypted with age",
    unpacker: "age -d -i KEY",
  },
  armoredAge: {
    matches: (start) => /^\s*-----BEGIN AGE ENCRYPTED FILE/.test(start),
    description: "encrypted with age, as text",
    unpacker: "age -d -i KEY",
  },
  gpg: { matches: isOpenPgp, description: "encrypted with gpg", unpacker: "gpg -d" },
  zip: {
    matches: startsWith("PK\x03\x04"),
    description: "a zip archive, which must contain only that file",
    unpacker: "unzip -p",
  },
  gzip: compressed("gzip", "\x1f\x8b"),
  zstd: compressed("zstd", "\x28\xb5\x2f\xfd"),
  xz: compressed("xz", "\xfd7zXZ\0"),
  bzip2: compressed("bzip2", "BZh"),
  lz4: compressed("lz4", "\x04\x22\x4d\x18"),
} as const satisfies Readonly<Record<string, Format>>;

export type FormatName = keyof typeof formats;

/** @returns the first bytes, with one character per byte */
export async function readStart(input: Input): Promise<string> {
  let start = "";
  for await (const chunk of input.read()) {
    start += Buffer.from(chunk.subarray(0, startBytes)).toString("latin1");
    if (start.length >= startBytes) break;
  }
  return start;
}

export function recogniseFormat(start: string): FormatName | null {
  const names = Object.keys(formats) as FormatName[];
  return names.find((name) => formats[name].matches(start)) ?? null;
}

/** @returns null if the command reads that format, or the format is unknown */
export function describeOtherFormat(start: string, command: RestoreCommand): string | null {
  const name = recogniseFormat(start);
  if (name === null) return null;
  const format: Format = formats[name];
  if ("command" in format) {
    if (format.command === command) return null;
    return `it is ${format.description}; run \`dstack-cluster ${format.command} FILE\``;
  }
  const advice = `it is ${format.description}; run \`${format.unpacker} FILE | dstack-cluster ${command} -\``;
  return name === "age"
    ? `${advice}, or for a backup \`dstack-cluster restore FILE -i KEY\``
    : advice;
}

function startsWith(signature: string): Format["matches"] {
  return (start) => start.startsWith(signature);
}

function compressed(program: string, signature: string): Format {
  return {
    matches: startsWith(signature),
    description: `compressed with ${program}`,
    unpacker: `${program} -dc`,
  };
}

/** A binary message begins with a packet that has its session key: a tag, a length, and a version (RFC 9580). */
function isOpenPgp(start: string): boolean {
  const head = Buffer.from(start.slice(0, 4), "latin1").toString("hex");
  return (
    start.startsWith("-----BEGIN PGP MESSAGE") ||
    /^(?:(?:84|8c|c1|c3)..|(?:85|c1)....)0[3-6]/.test(head)
  );
}
