/** The files and folders of a local cluster, below its data directory. */
import { readdirSync, realpathSync, rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { makePrivateFolder } from "../../node/src/folder.ts";
import { StartError } from "../lib/failure.ts";
import { nodeNumberMax } from "./ports.ts";

export type Layout = {
  /** Absolute, like all paths here. */
  readonly dataDir: string;
  readonly record: string;
  readonly logDir: string;
  readonly chainState: string;
  /** Old copies of nodes' disks, by the nodes' names. */
  readonly savedDir: string;
  /** Files that manually injected faults need while they last. */
  readonly faultsDir: string;
  nodeDir(name: string): string;
  log(name: string): string;
};

/** `sun_path` of Linux holds 107 bytes before its final zero; macOS holds 103. */
const socketPathBytesMax = 103;
const temporarySocketPrefix = "dstack-sockets-";

export function createLayout(dataDir: string): Layout {
  const root = resolve(dataDir);
  return {
    dataDir: root,
    record: join(root, "cluster.json"),
    logDir: join(root, "logs"),
    chainState: join(root, "chain", "state.json"),
    savedDir: join(root, "saved"),
    faultsDir: join(root, "faults"),
    nodeDir: (name) => join(root, name),
    log: (name) => join(root, "logs", `${name}.log`),
  };
}

export async function createDirectories(layout: Layout): Promise<void> {
  await makePrivateFolder(layout.logDir);
  // anvil does not create the folder of its state, nor complain that it is missing.
  await makePrivateFolder(join(layout.dataDir, "chain"));
}

/**
 * Makes the folder of all sockets: in the data directory, unless that path is too long. It is
 * closed to other users, who could otherwise reach a socket before its own permissions are set.
 */
export async function makeSocketDir(layout: Layout): Promise<string> {
  const near = join(layout.dataDir, "sockets");
  const longest = guestSocket(near, `node${nodeNumberMax}`);
  if (Buffer.byteLength(longest) > socketPathBytesMax) {
    return mkdtemp(join(realpathSync(tmpdir()), temporarySocketPrefix));
  }
  await makePrivateFolder(near);
  return near;
}

/** Removes a folder of sockets outside the data directory, and no other folder. */
export function removeTemporarySockets(socketDir: string): void {
  const [folder, name] = [dirname(socketDir), basename(socketDir)];
  if (folder !== realpathSync(tmpdir()) || !name.startsWith(temporarySocketPrefix)) return;
  rmSync(socketDir, { recursive: true, force: true });
}

/** The socket on which the simulator serves the instance of that name. */
export function guestSocket(socketDir: string, name: string): string {
  return join(socketDir, name, "dstack.sock");
}

/** The file with the root certificate of the simulator's quotes. */
export function attestationRoot(socketDir: string): string {
  return join(socketDir, "attestation-root.pem");
}

/** Where the starter takes requests for changes. The path is shorter than any guest's. */
export function controlSocket(socketDir: string): string {
  return join(socketDir, "control.sock");
}

/**
 * Empties a data directory.
 *
 * @throws StartError if it contains something that no cluster put there
 */
export function removeData(layout: Layout): void {
  const ours = /^(cluster\.json|chain|sockets|logs|saved|faults|node[1-9][0-9]?)$/;
  // The lock's file stays: without it, another start could take a new lock while this one is held.
  const names = listEntries(layout.dataDir).filter((name) => !/^lock(\.holder)?$/.test(name));
  const foreign = names.filter((name) => !ours.test(name));
  if (foreign.length > 0) {
    throw new StartError(
      `--fresh would empty ${layout.dataDir}, but ${foreign.slice(0, 3).join(", ")} in it ` +
        "is not a cluster's; remove it yourself or choose another --data-dir",
    );
  }
  for (const name of names) rmSync(join(layout.dataDir, name), { recursive: true, force: true });
}

function listEntries(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}
