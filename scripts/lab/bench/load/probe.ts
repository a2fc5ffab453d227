/** Polls each node's status at a fixed rate, on a separate connection. */
import { z } from "zod";
import { pollUntil } from "../../../lib/wait.ts";
import { formatRequest, openConnection } from "./connection.ts";
import { type Latencies, summarizeLatencies } from "./openLoop.ts";

export type ProbeOptions = {
  readonly urls: readonly string[];
  readonly perSecond: number;
  readonly seconds: number;
  readonly timeoutMs: number;
};

export type ProbeResult = {
  readonly asked: number;
  /** Responses with status 200 within the timeout. */
  readonly answered: number;
  readonly latencyMs: Latencies;
  readonly byUrl: readonly Latencies[];
  /** The different terms that nodes reported, ascending. */
  readonly terms: readonly number[];
};

const statusSchema = z.object({ term: z.number().nullable() });

export async function runProbe({ urls, ...options }: ProbeOptions): Promise<ProbeResult> {
  const probes = await Promise.all(urls.map((url) => probeOne(new URL(url), options)));
  const latencies = probes.map(({ latenciesMs }) => latenciesMs);
  return {
    asked: probes.reduce((sum, { asked }) => sum + asked, 0),
    answered: latencies.flat().length,
    latencyMs: summarizeLatencies(latencies.flat()),
    byUrl: latencies.map(summarizeLatencies),
    terms: [...new Set(probes.flatMap(({ terms }) => [...terms]))].sort((a, b) => a - b),
  };
}

type Probe = {
  readonly asked: number;
  readonly latenciesMs: readonly number[];
  readonly terms: ReadonlySet<number>;
};

function probeOne(url: URL, options: Omit<ProbeOptions, "urls">): Promise<Probe> {
  const request = formatRequest({ url: `${url.origin}/status`, method: "GET", body: null });
  const latenciesMs: number[] = [];
  const terms = new Set<number>();
  const total = Math.round(options.perSecond * options.seconds);
  let sent = 0;
  const connect = () =>
    openConnection(url, {
      onResponse({ status, body }, latencyMs) {
        if (status !== 200 || latencyMs > options.timeoutMs) return;
        latenciesMs.push(latencyMs);
        const { term } = statusSchema.parse(JSON.parse(body));
        if (term !== null) terms.add(term);
      },
      onEnd: () => undefined,
    });
  let connection = connect();
  return new Promise<Probe>((resolve) => {
    const timer = setInterval(() => {
      if (!connection.isOpen()) connection = connect();
      if (sent < total) {
        connection.send(request, performance.now());
        sent += 1;
        return;
      }
      clearInterval(timer);
      void pollUntil(() => connection.outstanding() === 0, options.timeoutMs).then(() => {
        connection.close();
        resolve({ asked: sent, latenciesMs, terms });
      });
    }, 1_000 / options.perSecond);
  });
}
