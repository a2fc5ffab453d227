/**
 * Finds the process that holds the other end of a connection on this machine.
 *
 * Linux only: it reads the kernel's table of sockets (proc(5), /proc/net/tcp) and the descriptors
 * of the processes in question.
 */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";

export const canFindSocketOwners = process.platform === "linux";

/**
 * @param ports the connection's ports, as its owner sees them
 * @param pids the processes whose descriptors are searched
 * @returns `null` if none of these processes owns the socket, or it is already closed
 */
export function findSocketOwner(
  ports: { readonly local: number; readonly remote: number },
  pids: Iterable<number>,
): number | null {
  const inode = findInode(ports);
  if (inode === null) return null;
  const socketLink = `socket:[${inode}]`;
  for (const pid of pids) if (ownsSocket(pid, socketLink)) return pid;
  return null;
}

function findInode({ local, remote }: { local: number; remote: number }): string | null {
  // The table may have thousands of rows, and the proxy forwards nothing meanwhile. So they are not parsed one by one.
  const row = new RegExp(`:${formatPort(local)} \\w+:${formatPort(remote)}(?: +\\S+){6} +(\\d+)`);
  for (const table of ["/proc/net/tcp", "/proc/net/tcp6"]) {
    const [, inode] = row.exec(readOrEmpty(table)) ?? [];
    if (inode !== undefined) return inode;
  }
  return null;
}

/** As in the address `0100007F:1F90`. */
function formatPort(port: number): string {
  return port.toString(16).toUpperCase().padStart(4, "0");
}

function ownsSocket(pid: number, socketLink: string): boolean {
  try {
    const folder = `/proc/${pid}/fd`;
    return readdirSync(folder).some((name) => readLinkOrNull(`${folder}/${name}`) === socketLink);
  } catch {
    return false;
  }
}

function readLinkOrNull(path: string): string | null {
  try {
    return readlinkSync(path);
  } catch {
    return null;
  }
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
