/** Malicious clients, in large numbers. */
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { onTestFinished } from "vitest";

export type HeldConnections = {
  /** Number of connections that are still open, as far as this side can tell. */
  open(): number;
  /** Everything that any of them received. */
  heard(): string;
  end(): void;
};

export type Behaviour = {
  /** What each client sends at once. */
  readonly says?: string | Uint8Array;
  /** What each client sends slowly and repeatedly, one byte at a time. */
  readonly dribbles?: string | Uint8Array;
  readonly reads?: boolean;
  /** Closes its sending side, but stays connected. */
  readonly halfCloses?: boolean;
};

const batchSize = 400;
/** Maximum number of received characters to keep: enough to check. */
const receivedCharactersMax = 65_536;
const dribbleMs = 200;

/** Opens `count` connections, and resolves once each is open or refused. They end with the test. */
export async function holdConnections(
  port: number,
  count: number,
  behaviour: Behaviour = {},
): Promise<HeldConnections> {
  const sockets = new Set<Socket>();
  let received = "";
  const record = (chunk: Buffer): void => {
    if (received.length < receivedCharactersMax) received += chunk.toString("latin1");
  };
  for (let opened = 0; opened < count; opened += batchSize) {
    const batch = Array.from({ length: Math.min(batchSize, count - opened) }, () =>
      open(port, behaviour, sockets, record),
    );
    await Promise.all(batch);
  }
  const dribble = Buffer.from(behaviour.dribbles ?? "");
  let turn = 0;
  const timer = setInterval(() => {
    const byte = dribble.subarray(turn % dribble.length, (turn % dribble.length) + 1);
    turn += 1;
    if (byte.length > 0) for (const socket of sockets) socket.write(byte);
  }, dribbleMs);
  const end = (): void => {
    clearInterval(timer);
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(end);
  return { open: () => sockets.size, heard: () => received, end };
}

function open(
  port: number,
  { says, reads = true, halfCloses = false }: Behaviour,
  sockets: Set<Socket>,
  record: (chunk: Buffer) => void,
): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: halfCloses });
    sockets.add(socket);
    if (reads) socket.on("data", record);
    else socket.pause();
    socket.on("error", () => {});
    socket.on("end", () => {
      if (halfCloses) socket.end();
    });
    socket.on("close", () => {
      sockets.delete(socket);
      resolve();
    });
    socket.on("connect", () => {
      if (says !== undefined) socket.write(says);
      if (halfCloses) socket.end();
      // A refused connection is closed at once; a first response shows that it was accepted.
      if (says === undefined || !reads || halfCloses) resolve();
      else socket.once("data", () => resolve());
    });
  });
}

/** The limit of open files for this process, which the node inherits. */
export function readOpenFilesLimit(): number {
  try {
    const line = /^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"));
    return Number(line?.[1] ?? 1_024);
  } catch {
    return 1_024;
  }
}
