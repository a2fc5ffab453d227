/** The client's side of the connection on which a member reports its health (healthReports.ts). */
import type { TLSSocket } from "node:tls";
import { z } from "zod";
import { callerQuestion, reportEveryMs } from "../../node/src/http/healthReports.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { healthTimeoutMs } from "../clusterAccess/health.ts";
import { ResponseTimeoutError } from "../clusterAccess/request.ts";
import { readJson } from "../lib/readJson.ts";

/** `roles` is null if the member knows no such user. */
export const callerSchema = z.object({ roles: z.array(z.string()).nullable() });
export type Caller = z.infer<typeof callerSchema>;

export type ReportStream = {
  readonly socket: TLSSocket;
  /** Waits for a report if one is due. @returns why the member is unhealthy; null if it is healthy */
  read(): Promise<string | null>;
  /**
   * @returns null if the member refuses the certificate, the connection ends, or another question is open
   * @throws ResponseTimeoutError
   */
  askCaller(): Promise<Caller | null>;
};

export const silence = `no response in ${healthTimeoutMs} ms`;
export const closed = "it has closed the connection";
/** As long as a member that is polled every second may stay silent. */
const silenceMsMax = 1_000 + healthTimeoutMs;
/** If this process was paused itself, the reports wait in its socket. */
const waitMsMin = 250;
const lineLengthMax = 8_192;
const lineSchema = z.union([
  z.number().int().positive(),
  z.string().nullable(),
  z.object({ caller: callerSchema.nullable() }),
]);

export function followReports(
  socket: TLSSocket,
  onCrowdSize: (size: number) => void,
): ReportStream {
  let reason: string | null = silence;
  let heardMs = performance.now() - reportEveryMs;
  let unfinished = "";
  let wake = (): void => undefined;
  let question: PromiseWithResolvers<Caller | null> | null = null;

  function end(why: string): void {
    reason = why;
    socket.destroy();
    wake();
    if (why === silence) question?.reject(new ResponseTimeoutError(silence));
    else question?.resolve(null);
  }

  function receive(text: string): void {
    const lines = (unfinished + text).split("\n");
    unfinished = lines.pop() ?? "";
    if (unfinished.length > lineLengthMax) return void end("its report is too long");
    let hasReport = false;
    for (const line of lines) {
      const parsed = readJson(line, lineSchema);
      if (!parsed.ok) return void end("its report is invalid");
      const { value } = parsed;
      if (typeof value === "number") onCrowdSize(value);
      else if (value !== null && typeof value === "object") question?.resolve(value.caller);
      else [reason, heardMs, hasReport] = [value && printable(value), performance.now(), true];
    }
    if (hasReport) wake();
  }

  socket.setEncoding("utf8").setNoDelay().unref();
  socket.on("error", () => socket.destroy()).on("data", receive);
  socket.once("close", () => end(closed));

  return {
    socket,
    read() {
      const silentMs = performance.now() - heardMs;
      if (silentMs < reportEveryMs) return Promise.resolve(reason);
      return new Promise((resolve) => {
        const timer = setTimeout(end, Math.max(waitMsMin, silenceMsMax - silentMs), silence);
        wake = () => {
          clearTimeout(timer);
          resolve(reason);
        };
      });
    },
    async askCaller() {
      if (question !== null || socket.destroyed) return null;
      question = Promise.withResolvers();
      const timer = setTimeout(end, healthTimeoutMs, silence);
      socket.write(callerQuestion);
      try {
        return await question.promise;
      } finally {
        clearTimeout(timer);
        question = null;
      }
    },
  };
}
