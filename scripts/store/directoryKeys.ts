/** Lists the keys of a data directory. Values are read when they are needed, so they need not fit into memory. */
import { noBytes, prefixInterval } from "../../node/src/store/bytes.ts";
import { type Keyspace, visitKeys } from "../../node/src/store/keyspace.ts";
import { isPrivateKey } from "../../node/src/store/privateKeys.ts";
import { StoredVersion } from "../../node/src/store/storedValues.ts";
import type { Version } from "../../node/src/store/version.ts";
import { printError } from "../lib/terminal.ts";
import type { DirectoryState } from "./directory.ts";
import { readValue } from "./directoryValues.ts";
import { base64, type SavedKey } from "./file.ts";
import { formatKey } from "./restore.ts";
import type { Selection } from "./selection.ts";

export type DirectoryKeys = Iterable<SavedKey> & {
  readonly length: number;
  /** The names of the keys that are left out because their values are damaged. */
  readonly damaged: readonly string[];
};

const listedKeysMax = 20;

/**
 * Checks all selected values first, so that nothing is saved or restored if a damaged value causes an error.
 *
 * @throws Error if a value is damaged in all directories, unless that loss is accepted
 */
export function listKeys(
  stored: DirectoryState,
  selection: Selection,
  acceptLoss: boolean,
): DirectoryKeys {
  const { directory, otherKeyspaces } = stored;
  const { intact = [], lost = [] } = Object.groupBy(
    selectVersions(stored.data, selection),
    (version) =>
      version instanceof StoredVersion && readValue(version, otherKeyspaces) === null
        ? "lost"
        : "intact",
  );
  const damaged = lost.map((version) => formatKey(toKeyAndLease(version)));
  if (damaged.length > 0) {
    const loss =
      damaged.length === 1
        ? `${directory}: the value of 1 key is damaged or missing`
        : `${directory}: the values of ${damaged.length} keys are damaged or missing`;
    if (!acceptLoss) {
      const ellipsis = damaged.length > listedKeysMax ? ", …" : "";
      throw new Error(
        `${loss}: ${damaged.slice(0, listedKeysMax).join(", ")}${ellipsis}; expected a folder that also has another member's directory, or --accept-loss`,
      );
    }
    printError([`warning: ${loss}; left out:`, ...damaged].join("\n"));
  }
  return {
    length: intact.length,
    damaged,
    *[Symbol.iterator]() {
      for (const version of intact) {
        const { key, ...lease } = toKeyAndLease(version);
        const value = readValue(version, otherKeyspaces);
        if (value === null) {
          throw new Error(
            `${directory}: the value of ${formatKey({ key })} has changed since it was checked; expected no node to use the directory`,
          );
        }
        yield { key, value: value.toString("base64"), ...lease };
      }
    },
  };
}

function selectVersions(data: Keyspace, selection: Selection): Version[] {
  const versions: Version[] = [];
  visitKeys(data, prefixInterval(noBytes), Number.POSITIVE_INFINITY, (version) => {
    // Nobody could write a private key into another cluster.
    if (isPrivateKey(version.key)) return true;
    if (selection.count(toKeyAndLease(version))) versions.push(version);
    return true;
  });
  return versions;
}

/** The lease is a number, as in etcd's JSON. */
function toKeyAndLease({ key, lease }: Version): Omit<SavedKey, "value"> {
  if (lease === "") return { key: base64(key) };
  return { key: base64(key), lease: String(Buffer.from(lease, "latin1").readBigInt64BE()) };
}
