/**
 * Reports this member's health to `connect`, which keeps one connection open for that. A sidecar then costs one small write
 * every two seconds, instead of TLS handshakes and requests.
 *
 * The client selects this protocol in the handshake (ALPN). The member sends lines of JSON:
 *
 * - `null`, or why clients should not use the member. A change between the two is reported at once.
 * - The number of these connections, before each report. Sidecars spread their work by it. Once a connection's
 *   certificate is accepted, it is told only the number of such connections, which strangers cannot raise.
 * - `{"caller": …}` as in `POST /admission`, for this connection's certificate, whenever the client has sent `?`.
 *   After a refusal, another question closes the connection.
 *
 * These connections count as idle, so a full server may close them.
 */
import type { Socket } from "node:net";
import type { Health } from "../runtime/api/status.ts";
import { clientWork } from "../runtime/lib/clientWork.ts";
import { toReadiness } from "../runtime/report/readiness.ts";

export const healthProtocol = "dstack-cluster-health/1";
export const reportEveryMs = 2_000;
export const callerQuestion = "?";
export const reasonLengthMax = 200;

/** Each turn writes to one group of connections, so that thousands of them do not delay the clients' calls. */
const groupCount = 10;
const turnMs = reportEveryMs / groupCount;

export type HealthReports = { serve(socket: Socket): void; close(): void };

export function createHealthReports(
  readHealth: () => Health,
  findCaller: (socket: Socket) => Promise<object | null>,
): HealthReports {
  const groups = Array.from({ length: groupCount }, () => new Set<Socket>());
  const signedIn = new Set<Socket>();
  const refused = new WeakSet<Socket>();
  let [acceptedCount, lastTurn, isClosed] = [0, 0, false];
  let lastReason: string | null = null;
  let timer: NodeJS.Timeout | undefined;

  function readReason(): string | null {
    const health = toReadiness(readHealth());
    return health.ok ? null : health.reason.slice(0, reasonLengthMax);
  }

  function report(): void {
    const reason = readReason();
    const hasChanged = (reason === null) !== (lastReason === null);
    // A busy member misses turns, whose groups are due too.
    const turn = Math.floor(performance.now() / turnMs);
    const dueCount = hasChanged ? groupCount : Math.min(turn - lastTurn, groupCount);
    [lastReason, lastTurn] = [reason, turn];
    const line = encodeReport(reason);
    const signedInLine = encodeReport(reason, signedIn.size);
    for (let back = 0; back < dueCount; back += 1) {
      for (const socket of groups[(turn - back) % groupCount] ?? [])
        send(socket, signedIn.has(socket) ? signedInLine : line);
    }
  }

  function encodeReport(reason: string | null, count?: number): Buffer {
    const connectionCount = count ?? groups.reduce((sum, { size }) => sum + size, 0);
    return Buffer.from(`${connectionCount}\n${JSON.stringify(reason)}\n`);
  }

  async function identify(socket: Socket): Promise<object | null> {
    const caller = await clientWork.runLater(() => findCaller(socket).catch(() => null));
    if (caller === null || socket.destroyed) signedIn.delete(socket);
    else signedIn.add(socket);
    return caller;
  }

  async function answer(socket: Socket, question: Buffer): Promise<void> {
    if (refused.has(socket) || question.toString("latin1") !== callerQuestion)
      return void socket.destroy();
    socket.pause();
    const caller = await identify(socket);
    if (caller === null) refused.add(socket);
    send(socket.resume(), `${JSON.stringify({ caller })}\n`);
  }

  return {
    serve(socket) {
      if (isClosed) return void socket.destroy();
      acceptedCount += 1;
      const group = groups[acceptedCount % groupCount];
      group?.add(socket);
      socket.on("error", () => socket.destroy());
      socket.setNoDelay().on("data", (bytes: Buffer) => void answer(socket, bytes));
      socket.once("close", () => {
        group?.delete(socket);
        signedIn.delete(socket);
        if (groups.some(({ size }) => size > 0)) return;
        clearInterval(timer);
        timer = undefined;
      });
      timer ??= setInterval(report, turnMs).unref();
      socket.write(encodeReport(readReason()));
      void identify(socket);
    },
    close() {
      isClosed = true;
      for (const group of groups) for (const socket of group) socket.destroy();
    },
  };
}

function send(socket: Socket, lines: Buffer | string): void {
  // The kernel's buffers are full, so this client has read nothing for a long time.
  if (socket.writableNeedDrain) socket.destroy();
  else socket.write(lines);
}
