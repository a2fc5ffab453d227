/** Implements `Log` with pino: one JSON object per line. */
import { type DestinationStream, type Logger, pino, stdTimeFunctions } from "pino";
import { printableLines } from "../runtime/lib/printable.ts";
import type { Log } from "../runtime/ports.ts";

export type LoggerOptions = {
  readonly level: "debug" | "info" | "warn" | "error" | "silent";
  /** Standard output by default. */
  readonly destination?: DestinationStream;
  /**
   * Receives a copy of every line.
   * @returns a warning to write to the destination, or null
   */
  readonly copy?: ((line: string) => string | null) | undefined;
  readonly hideSecrets?: (line: string) => string;
};

const retryMs = 500;

/** Fields that must never be logged. If such a field is logged by mistake, it is redacted here. */
const secretFields = ["privateKey", "secret", "seed", "authorization", "quote", "signature"];

/** Lines are written before the call returns, so that none is lost when the process ends. */
export function createLogger({
  level,
  destination,
  copy,
  hideSecrets = (line) => line,
}: LoggerOptions): Log {
  const options = {
    level,
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
    redact: {
      paths: secretFields.flatMap((field) => [field, `*.${field}`]),
      censor: "[redacted]",
    },
    hooks: { streamWrite: (line: string) => printableLines(withoutCredentials(hideSecrets(line))) },
  };
  const output = destination ?? standardOutput();
  function write(line: string): void {
    output.write(line);
    const warning = copy?.(line) ?? null;
    if (warning !== null) pino(options, output).warn({}, warning);
  }
  return wrapLogger(pino(options, { write }));
}

/** Standard output may be full for a while. Lines are lost during that time, but the node keeps running. */
function standardOutput(): DestinationStream {
  let output = openOutput();
  let failedMs: number | null = null;

  function openOutput(): DestinationStream {
    const opened = pino.destination({ dest: 1, sync: true });
    opened.on("error", () => {
      failedMs = performance.now();
    });
    return opened;
  }

  return {
    write(line) {
      if (failedMs !== null) {
        if (performance.now() - failedMs < retryMs) return;
        // Reopen it: a failed output keeps its buffered lines forever, and accepts no more lines.
        output = openOutput();
        failedMs = null;
      }
      output.write(line);
    },
  };
}

function wrapLogger(logger: Logger): Log {
  return {
    debug: (fields, message) => logger.debug(fields, message),
    info: (fields, message) => logger.info(fields, message),
    warn: (fields, message) => logger.warn(fields, message),
    error: (fields, message) => logger.error(fields, message),
    child: (fields) => wrapLogger(logger.child(fields)),
  };
}

/** Libraries include URLs in their errors, with user and password if there are any. */
function withoutCredentials(line: string): string {
  return line.includes("@") ? line.replaceAll(/:\/\/[^/\s"@]*@/g, "://[redacted]@") : line;
}
