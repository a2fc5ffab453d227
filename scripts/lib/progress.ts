/**
 * Keeps a command from being silent. If it has printed nothing for a few seconds, a line on standard error says what it
 * is doing, and which servers have not responded. Quick work prints nothing, so any step may name itself.
 */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { ClientRequest } from "node:http";
import { getLastOutputMs, printProgress } from "./terminal.ts";

type Activity = { readonly text: string | null; readonly sinceMs: number };

const silenceMsMax = 3_000;
const checkEveryMs = 500;
const slowResponseMs = 1_500;
/** The pause between reports is at least this fraction of an activity's duration, so that a long wait fills no screen. */
const backoffFraction = 0.25;

// A process runs one command.
const scopes = new Set<Activity>();
let step: Activity | null = null;
let stop: (() => void) | null = null;

/** Names the current step, until the next step, or until the command prints something. */
export function setProgress(text: string): void {
  if (findStep()?.text !== text) step = { text, sinceMs: performance.now() };
}

/**
 * Names what the command does until `work` settles, whatever it prints meanwhile.
 *
 * @param text null prevents all reports, as during a question to the user
 */
export async function withProgress<Value>(
  text: string | null,
  work: Promise<Value>,
): Promise<Value> {
  const scope = { text, sinceMs: performance.now() };
  scopes.add(scope);
  try {
    return await work;
  } finally {
    scopes.delete(scope);
  }
}

export function startProgress(): void {
  const { DSTACK_CLUSTER_PROGRESS: setting } = process.env;
  if (setting === "off" || stop !== null) return;
  const requests = watchRequests();
  const startMs = performance.now();
  let reportedMs = startMs;
  step = null;

  function reportIfSilent(): void {
    const nowMs = performance.now();
    if ([...scopes].some(({ text }) => text === null)) reportedMs = nowMs;
    const outputMs = Math.max(startMs, getLastOutputMs());
    const { text, sinceMs } = findNewestActivity() ?? { text: "Still working", sinceMs: outputMs };
    const pauseMs = Math.max(silenceMsMax, (nowMs - sinceMs) * backoffFraction);
    if (nowMs - Math.max(outputMs, reportedMs) < pauseMs) return;
    reportedMs = nowMs;
    const hosts = requests.listSlowHosts().join(", ");
    const detail = hosts === "" ? "" : `; no response yet from ${hosts}`;
    printProgress(`${text}${detail} ... (${Math.round((nowMs - startMs) / 1_000)} s)`);
  }

  const timer = setInterval(reportIfSilent, checkEveryMs).unref();
  stop = () => {
    clearInterval(timer);
    requests.close();
  };
}

/** From now on silence is normal: the command is done, serves, follows a log, or leaves the terminal to another program. */
export function stopProgress(): void {
  stop?.();
  stop = null;
}

function findStep(): Activity | null {
  return step !== null && step.sinceMs >= getLastOutputMs() ? step : null;
}

function findNewestActivity(): Activity | undefined {
  const activities = [...scopes, findStep()].filter((activity) => activity !== null);
  return activities.toSorted((a, b) => a.sinceMs - b.sinceMs).at(-1);
}

/** Sees every request of `node:http`, and so those to members, RPC endpoints, the PCCS and S3. */
function watchRequests(): { listSlowHosts(): readonly string[]; close(): void } {
  const sentMs = new Map<ClientRequest, number>();
  function onRequest(message: unknown): void {
    const { request } = message as { readonly request: ClientRequest };
    sentMs.set(request, performance.now());
    request.once("close", () => sentMs.delete(request));
  }
  function onResponse(message: unknown): void {
    sentMs.delete((message as { readonly request: ClientRequest }).request);
  }
  subscribe("http.client.request.created", onRequest);
  subscribe("http.client.response.finish", onResponse);
  return {
    listSlowHosts() {
      const slow = [...sentMs].filter(([, ms]) => performance.now() - ms >= slowResponseMs);
      // The rest of a URL may contain an API key.
      return [...new Set(slow.map(([request]) => `${request.getHeader("host") ?? request.host}`))];
    },
    close() {
      unsubscribe("http.client.request.created", onRequest);
      unsubscribe("http.client.response.finish", onResponse);
    },
  };
}

export function formatSize(bytes: number): string {
  if (bytes < 1e6) return `${Math.ceil(bytes / 1e3)} kB`;
  return bytes < 1e9 ? `${(bytes / 1e6).toFixed(1)} MB` : `${(bytes / 1e9).toFixed(2)} GB`;
}
