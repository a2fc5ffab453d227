/** The real server on a real socket, with its own store. */
import type { Command } from "../../../node/src/framework/command.ts";
import { httpLimits, startHttp } from "../../../node/src/http/server.ts";
import type { ServerTls } from "../../../node/src/http/tls.ts";
import type { NodeApi } from "../../../node/src/runtime/nodeApi.ts";
import { type Asked, fixture } from "../../node/http/fixture.ts";

/** Short limits, so that unfinished requests end soon. */
const hasty = { ...httpLimits, headersMs: 150, requestMs: 200, keepAliveMs: 200, checkMs: 25 };

const triesMax = 5;

export async function startTarget(
  tls: ServerTls | null = null,
  overrides: Partial<NodeApi> = {},
  limits = hasty,
) {
  const parts = fixture(overrides);
  const place = { host: "127.0.0.1", port: 0, tls };
  const server = await startHttp({ ...parts, ...place, drainMs: 500, limits });
  return {
    port: server.port,
    /** The increments applied, in order. */
    applied: (): readonly number[] => parts.asked.flatMap(amountIn),
    /** Undeclared errors, which are bugs. */
    logged: (): readonly string[] => parts.logged,
    close: server.close,
  };
}

/**
 * For well-formed requests. The server shares the test's thread, so when that is held up, the server takes any request
 * for a late one: it answers 408, or closes the connection as idle. Such a request is sent again.
 */
export async function inTime<Answer extends { readonly status: number }>(
  ask: () => Promise<Answer | undefined>,
): Promise<Answer> {
  for (let tries = 1; tries < triesMax; tries += 1) {
    const answer = await ask().catch(() => undefined);
    if (answer !== undefined && answer.status !== 408) return answer;
  }
  const answer = await ask();
  if (answer === undefined) throw new Error(`no answer in ${triesMax} tries`);
  return answer;
}

function amountIn([call, request]: Asked): readonly number[] {
  if (call !== "command") return [];
  const command = JSON.parse((request as { readonly command: string }).command) as Command;
  if (command[1] !== "POST /increment") return [];
  const { by = 1 } = (command[4] ?? {}) as { readonly by?: number };
  return [by];
}
