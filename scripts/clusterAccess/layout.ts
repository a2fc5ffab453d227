/** The files and folders of a local cluster, below its data directory. */
import { existsSync, readdirSync, realpathSync, rmSync, statSync } from "node:fs";
import { mkdtemp, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { makePrivateFolder } from "../../node/src/lib/folder.ts";
import { StartError } from "../lib/failure.ts";
import { nodeNumberMax } from "./ports.ts";

export type Layout = {
  /** Absolute, like all paths here. */
  readonly dataDir: string;
  readonly record: string;
  readonly logDir: string;
  readonly chainState: string;
  /** Root's first password, in a cluster that has the production shape. */
  readonly rootPassword: string;
  /** Saved copies of the nodes' disks, one per node name. */
  readonly savedDir: string;
  /** The disks that recoveries have set aside, in a folder for each recovery's number. */
  readonly abandonedDir: string;
  /** Files that manually injected faults need while they last. */
  readonly faultsDir: string;
  /** The copies of the program from which the nodes run. */
  readonly programCopiesDir: string;
  /** The versions of the user's services under `start --watch`. */
  readonly watchDir: string;
  nodeDir(name: string): string;
  log(name: string): string;
};

/** `sun_path` of Linux holds 107 bytes before its final zero; macOS holds 103. */
const socketPathBytesMax = 103;
const temporarySocketPrefix = "dstack-sockets-";
/** In a temporary socket folder: a link to the data directory. */
const dataLinkName = "data";

export function createLayout(dataDir: string): Layout {
  const root = resolve(dataDir);
  return {
    dataDir: root,
    record: join(root, "cluster.json"),
    logDir: join(root, "logs"),
    chainState: join(root, "chain", "state.json"),
    rootPassword: join(root, "root-password"),
    savedDir: join(root, "saved"),
    abandonedDir: join(root, "abandoned"),
    faultsDir: join(root, "faults"),
    programCopiesDir: join(root, "program-copies"),
    watchDir: join(root, "watch"),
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
 * Creates the folder for all sockets. It is inside the data directory, unless that path is too long for a socket. Other
 * users have no access to the folder, because they could otherwise reach a socket before the socket's permissions are
 * set.
 */
export async function makeSocketDir(layout: Layout): Promise<string> {
  const preferredDir = join(layout.dataDir, "sockets");
  const longestSocketPath = guestSocket(preferredDir, `node${nodeNumberMax}`);
  if (Buffer.byteLength(longestSocketPath) > socketPathBytesMax) {
    const temporaryDir = await mkdtemp(join(realpathSync(tmpdir()), temporarySocketPrefix));
    await symlink(layout.dataDir, join(temporaryDir, dataLinkName));
    return temporaryDir;
  }
  await makePrivateFolder(preferredDir);
  return preferredDir;
}

/** Whether a socket folder belongs to another cluster's data directory. After a move, that directory is gone. */
export function isForeignSocketDir(socketDir: string, dataDir: string): boolean {
  const isTemporary = basename(socketDir).startsWith(temporarySocketPrefix);
  const owner = isTemporary ? join(socketDir, dataLinkName) : dirname(socketDir);
  if (!existsSync(createLayout(owner).record)) return false;
  const [own, other] = [statSync(dataDir, { bigint: true }), statSync(owner, { bigint: true })];
  return own.dev !== other.dev || own.ino !== other.ino;
}

/** Removes the socket folder only if it is a temporary one, outside the data directory. */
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

/**
 * The socket on which the `start` process accepts change requests. Its path is shorter than that of any guest agent's
 * socket.
 */
export function controlSocket(socketDir: string): string {
  return join(socketDir, "control.sock");
}

/**
 * Empties a data directory.
 *
 * @throws StartError if it contains something that no cluster put there
 */
export function removeData(layout: Layout): void {
  const clusterEntryPattern =
    /^(cluster\.json|root-password|chain|sockets|logs|saved|abandoned|faults|watch|node[1-9][0-9]?)$/;
  // The lock file is kept. If it were deleted, another start could take a new lock while this one is held. The
  // copies of the program are not data, and save the next start some time.
  const keptPattern = /^(lock|lock\.holder|program-copies)$/;
  const names = listEntries(layout.dataDir).filter((name) => !keptPattern.test(name));
  const unknownEntries = names.filter((name) => !clusterEntryPattern.test(name));
  if (unknownEntries.length > 0) {
    throw new StartError(
      `--fresh would empty ${layout.dataDir}, but ${unknownEntries.slice(0, 3).join(", ")} in it ` +
        "does not belong to a cluster; remove it yourself or choose another --data-dir",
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
