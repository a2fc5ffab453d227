/** Describes what an incomplete backup lacks. */

export type Gaps = {
  readonly missingFiles: readonly string[];
  /** One character per byte. */
  readonly lostKeys: readonly string[];
};

const namedMax = 10;
const shownBytesMax = 200;

/** @returns no notes for a complete backup */
export function describeGaps({ missingFiles, lostKeys }: Gaps): readonly string[] {
  const notes: string[] = [];
  if (lostKeys.length > 0) {
    const whereAll =
      lostKeys.length > namedMax
        ? " `dstack-cluster backup --check FILE --json` lists them all."
        : "";
    notes.push(
      `The backup lacks keys whose values no reachable member had: ${formatList(lostKeys, quoteKey)}.${whereAll} Unless a member that is down has them, write them again or delete them, and then compact at a later revision.`,
    );
  }
  if (missingFiles.length > 0) {
    notes.push(
      `The backup lacks uploaded files that no reachable member had: ${formatList(missingFiles, String)}. If the service content is off, turn it on. Otherwise, unless a member that is down has them, upload them again.`,
    );
  }
  return notes;
}

/** For JSON, in base64 as in etcd's API. */
export function encodeKeys(keys: readonly string[]): readonly string[] {
  return keys.map((key) => Buffer.from(key, "latin1").toString("base64"));
}

function formatList(names: readonly string[], format: (name: string) => string): string {
  const list = names.slice(0, namedMax).map(format).join(", ");
  return names.length > namedMax ? `${list} and ${names.length - namedMax} more` : list;
}

/** Clients choose the keys, so control characters must not reach the operator's terminal. */
function quoteKey(key: string): string {
  const text = Buffer.from(key.slice(0, shownBytesMax), "latin1").toString();
  const quoted = JSON.stringify(key.length > shownBytesMax ? `${text}…` : text);
  return quoted.replaceAll(/\p{C}/gu, "\ufffd");
}
