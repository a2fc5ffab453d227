/**
 * The client for web pages. It encrypts each call to one member that the contract lists, and sends nothing plain.
 *
 * Safety assumes: the page's own code is genuine, and at least one of its RPC endpoints is honest.
 */
import type { Declared } from "./callTypes.ts";
import { CallError, type Problem, RefusedError, UnansweredError } from "./errors.ts";
import type { ServiceClient } from "./index.ts";
import { createMembers } from "./members.ts";
import { buildRequest, type CallInput } from "./request.ts";
import { type Connection, callWithRetries, parseResult } from "./retries.ts";
import { createRosterReader, type RosterOptions, waitForRoster } from "./roster.ts";
import { createSealedSender } from "./sealedSender.ts";
import { type Change, type WatchOptions, watch } from "./watch.ts";

export type PageCluster = {
  /**
   * Typed by the service's declarations: `service<typeof notes>()`. A watch reconnects for as long as the page is open,
   * unless it has a `timeoutMs`.
   */
  service<Of extends Declared>(): ServiceClient<Of>;
};

/**
 * Resolves once the contract has been read.
 *
 * @throws TypeError for a wrong option; Error if no member could be found in 30 seconds
 */
export async function openCluster(options: RosterOptions): Promise<PageCluster> {
  if (globalThis.crypto?.subtle === undefined)
    throw new TypeError("expected a page served over TLS or from localhost, which can encrypt");
  const readRoster = createRosterReader(options);
  const urls = (await waitForRoster(readRoster)).members.map(({ url }) => url);
  const members = createMembers(urls, () => performance.now(), {
    configuredOnly: true,
    randomStart: true,
  });
  const connection: Connection = {
    members,
    // Only the contract says who the members are.
    discover: () => undefined,
    send: createSealedSender(options, readRoster, members),
    token: () => undefined,
    timeoutMs: 30_000,
    onceTimeoutMs: 65_000,
  };
  const service = {
    call: async (route: string, args: CallInput = {}) =>
      await callWithRetries(connection, buildRequest(route, args), args, parseResult),
    watch: (route: string, args: CallInput & WatchOptions = {}) =>
      watch({ ...connection, timeoutMs: Infinity }, buildRequest(route, args), args),
  };
  return { service: <Of extends Declared>() => service as unknown as ServiceClient<Of> };
}

export type { Change, Problem, RosterOptions as ClusterOptions };
export { CallError, RefusedError, UnansweredError };
