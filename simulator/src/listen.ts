/** Listens on Unix sockets and TCP ports. */
import { chmod, lstat, mkdir, unlink } from "node:fs/promises";
import { connect, type Server as TcpServer } from "node:net";
import { dirname } from "node:path";

export type Server = TcpServer & { closeAllConnections(): void };

export type Address =
  | { readonly kind: "socket"; readonly path: string; readonly mode: number | null }
  | { readonly kind: "tcp"; readonly host: string; readonly port: number };

/**
 * Listens at `address`. A stale socket file at that path is replaced.
 *
 * @throws Error if another process is listening there, or the path is a file that is not a socket
 */
export async function listen(server: Server, address: Address): Promise<void> {
  if (address.kind === "tcp") {
    const { host, port } = address;
    return bind(server, `tcp://${host}:${port}`, () => server.listen(port, host));
  }
  await mkdir(dirname(address.path), { recursive: true });
  await clearStaleSocket(address.path);
  await bind(server, address.path, () => server.listen(address.path));
  if (address.mode !== null) await chmod(address.path, address.mode);
}

/** Stops listening, ends every connection, and removes the socket's file. */
export async function close(server: Server): Promise<void> {
  if (!server.listening) return;
  await new Promise<void>((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

async function bind(server: Server, addressText: string, start: () => void): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error) => {
      reject(new Error(`cannot listen at ${addressText}: ${error.message}`, { cause: error }));
    });
    server.once("listening", resolve);
    start();
  });
}

async function clearStaleSocket(path: string): Promise<void> {
  const file = await lstat(path).catch(nullIfMissing);
  if (file === null) return;
  if (!file.isSocket())
    throw new Error(`cannot listen at ${path}: a file exists there that is not a socket`);
  if (await isListening(path)) {
    throw new Error(`cannot listen at ${path}: another process is listening there; stop it first`);
  }
  await unlink(path);
}

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT") return null;
  throw error;
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const probe = connect({ path });
    probe.once("connect", () => {
      probe.destroy();
      resolve(true);
    });
    probe.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED" || error.code === "ENOENT") resolve(false);
      else reject(new Error(`cannot probe the socket ${path}: ${error.message}`, { cause: error }));
    });
  });
}
