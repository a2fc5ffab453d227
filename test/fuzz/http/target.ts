/** The real server on a real socket, with its own store. */
import type { Command } from "../../../node/src/framework/commandTypes.ts";
import { httpLimits, startHttp } from "../../../node/src/http/server.ts";
import type { ServerTls } from "../../../node/src/http/tls.ts";
import type { NodeApi } from "../../../node/src/runtime/nodeApi.ts";
import { fixture, type RecordedCall } from "../../node/http/fixture.ts";

/** Short limits, so that unfinished requests end soon. */
const shortLimits = {
  ...httpLimits,
  headersMs: 150,
  requestMs: 200,
  keepAliveMs: 200,
  checkMs: 25,
};

const triesMax = 5;

export async function startTarget(
  tls: ServerTls | null = null,
  overrides: Partial<NodeApi> = {},
  limits = shortLimits,
) {
  const dependencies = fixture(overrides);
  const address = { host: "127.0.0.1", port: 0, tls };
  const server = await startHttp({ ...dependencies, ...address, drainMs: 500, limits });
  return {
    port: server.port,
    /** The increments applied, in order. */
    applied: (): readonly number[] => dependencies.asked.flatMap(parseIncrement),
    /** Undeclared errors, which are bugs. */
    logged: (): readonly string[] => dependencies.logged,
    close: server.close,
  };
}

/**
 * For well-formed requests. The server shares the test's thread, so when that is held up, the server takes any request
 * for a late one: it answers 408, or closes the connection as idle. Such a request is sent again.
 */
export async function retryOnTimeout<Result extends { readonly status: number }>(
  send: () => Promise<Result | undefined>,
): Promise<Result> {
  for (let tries = 1; tries < triesMax; tries += 1) {
    const response = await send().catch(() => undefined);
    if (response !== undefined && response.status !== 408) return response;
  }
  const response = await send();
  if (response === undefined) throw new Error(`no answer in ${triesMax} tries`);
  return response;
}

function parseIncrement([call, request]: RecordedCall): readonly number[] {
  if (call !== "command") return [];
  const command = JSON.parse((request as { readonly command: string }).command) as Command;
  if (command[1] !== "POST /increment") return [];
  const { by = 1 } = (command[4] ?? {}) as { readonly by?: number };
  return [by];
}
