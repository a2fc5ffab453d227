/**
 * Reads from the contract which members a page may call.
 *
 * With several RPC endpoints, a member counts only if all of them list it. So one honest endpoint is enough, and
 * endpoints at different heights disagree only about a member that has just joined or left.
 *
 * Ages are measured by `Date.now()`, because `performance.now()` may stand still while the device sleeps.
 */
import * as AbiFunction from "ox/AbiFunction";
import type { Hex } from "ox/Hex";
import { describeError } from "./errors.ts";
import { parseBaseUrl } from "./members.ts";

export type RosterOptions = {
  readonly chainId: number;
  /** The address of the cluster's contract. */
  readonly contract: string;
  /** An RPC endpoint of that chain, or several that must agree. The page's users can read these URLs. */
  readonly rpc: string | readonly string[];
  /**
   * For local clusters: the public URL of each member, by its endpoint in the contract. For rehearsals: one URL, in which
   * `{host}` stands for the member's name at the gateway.
   */
  readonly memberUrls?: Readonly<Record<string, string>> | string;
};

/** At least one member. Wallets are in lower case. */
type Roster = readonly { readonly wallet: string; readonly url: string }[];

/** Reads the contract first if the roster is older than `ageMsMax`. Rejects if no member may be called. */
export type ReadRoster = (ageMsMax?: number) => Promise<Roster>;

type FindUrl = (endpoint: string) => string | null;
type Reading = { readonly roster: Roster; readonly readMs: number };

const refreshMs = 60_000;
/** How long after a reading the page still calls its members, while the endpoints fail. */
const graceMs = 300_000;
const retryMs = 1_000;
const openTimeoutMs = 30_000;
const rpcTimeoutMs = 5_000;
const blockAgeMsMax = 300_000;
/** A local chain makes blocks only for transactions, so its newest block may have any age. */
const localChainId = 31_337;

const clusterFunction = AbiFunction.from(
  "function cluster() view returns ((uint64 mandate, uint8 leader, uint64 coldMandate, uint16 genesisSize, bytes32[] beginnings, (uint8 slot, uint256 tokenId, address wallet, bytes20 instanceId, bytes32 bootKey, bytes32 quoteHash, bool revoked, bool departing, string endpoint, string peerEndpoint)[] members))",
);

/** The options do not fit the chain, so waiting will not help. */
class OptionError extends TypeError {}

/** @throws TypeError for a malformed option */
export function createRosterReader(options: RosterOptions): ReadRoster {
  const { chainId, contract, rpc, memberUrls } = options;
  if (!Number.isSafeInteger(chainId) || chainId < 1)
    throw new TypeError(`chainId: expected a positive number, got ${JSON.stringify(chainId)}`);
  if (!/^0x[0-9a-fA-F]{40}$/.test(contract))
    throw new TypeError(`contract: expected an address, got ${JSON.stringify(contract)}`);
  const endpoints = [rpc]
    .flat()
    .flatMap((list) => (typeof list === "string" ? list.split(/,\s*(?=https?:)/) : [list]))
    .map((url) => createEndpointReader(url, options));
  if (endpoints.length === 0) throw new TypeError("rpc: expected at least one URL");
  const findUrl = createUrlFinder(memberUrls ?? {});
  let reading: Reading | null = null;
  let failure: { readonly error: unknown; readonly atMs: number } | null = null;
  let running: Promise<void> | null = null;

  async function read(): Promise<void> {
    const readMs = Date.now();
    try {
      const lists = await Promise.all(endpoints.map((readEndpoint) => readEndpoint()));
      // A valid list ends the grace of the previous one, even if no member can be taken from it.
      reading = null;
      reading = { roster: selectMembers(lists, findUrl), readMs };
      failure = null;
    } catch (error) {
      failure = { error, atMs: Date.now() };
    }
    running = null;
  }

  const findRoster = (ageMsMax: number) =>
    reading !== null && isWithin(reading.readMs, ageMsMax) ? reading.roster : null;

  return async (ageMsMax = refreshMs) => {
    const recent = findRoster(ageMsMax);
    if (recent !== null) return recent;
    if (failure === null || !isWithin(failure.atMs, retryMs)) running ??= read();
    // During the grace, calls do not wait for endpoints that have already failed.
    if (failure === null || findRoster(graceMs) === null) await running;
    const roster = findRoster(graceMs);
    if (roster !== null) return roster;
    throw failure?.error ?? new Error("the device slept while it read the contract");
  };
}

/** Tries for long enough to see a new block of Ethereum, which a device with a wrong clock needs. */
export async function waitForRoster(readRoster: ReadRoster): Promise<Roster> {
  const untilMs = performance.now() + openTimeoutMs;
  for (;;) {
    try {
      return await readRoster();
    } catch (error) {
      if (error instanceof OptionError || performance.now() > untilMs) throw error;
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
  }
}

/** A time in the future means that the device's clock was set back. */
function isWithin(sinceMs: number, ageMsMax: number): boolean {
  return sinceMs <= Date.now() && Date.now() - sinceMs < ageMsMax;
}

/** The members that serve, according to one endpoint. */
type List = readonly { readonly wallet: string; readonly endpoint: string }[];

function selectMembers(lists: readonly List[], findUrl: FindUrl): Roster {
  const agreed = lists.reduce((some, others) =>
    some.filter((one) =>
      others.some(({ wallet, endpoint }) => wallet === one.wallet && endpoint === one.endpoint),
    ),
  );
  const members = agreed.flatMap(({ wallet, endpoint }) => {
    const url = findUrl(endpoint);
    return url === null ? [] : [{ wallet: wallet.toLowerCase(), url }];
  });
  if (members.length > 0) return members;
  if (agreed.length > 0) {
    const names = agreed.map(({ endpoint }) => JSON.stringify(endpoint)).join(", ");
    throw new OptionError(`memberUrls: expected a URL for a member outside dstack: ${names}`);
  }
  if (lists.some((list) => list.length > 0))
    throw new Error("rpc: the endpoints agree on no member");
  throw new Error("the contract lists no member that serves");
}

function createUrlFinder(memberUrls: NonNullable<RosterOptions["memberUrls"]>): FindUrl {
  if (typeof memberUrls === "string")
    return (endpoint) => {
      const url = findPublicUrl(endpoint);
      return url && parseBaseUrl(memberUrls.replace("{host}", new URL(url).hostname), "memberUrls");
    };
  const urls = new Map(
    Object.entries(memberUrls).map(([from, url]) => [from, parseBaseUrl(url, "memberUrls")]),
  );
  return (endpoint) => urls.get(endpoint) ?? findPublicUrl(endpoint);
}

/** dstack's gateway ends TLS for a name without a port, and forwards it to that instance's public port. */
function findPublicUrl(endpoint: string): string | null {
  const match = /^(https:\/\/[0-9a-f]{40})-\d+s?(\.[\w.-]+(?::\d+)?)\/?$/.exec(endpoint);
  const url = match === null ? "" : `${match[1]}${match[2]}`;
  return URL.canParse(url) ? parseBaseUrl(url) : null;
}

function createEndpointReader(url: string, { chainId, contract }: RosterOptions) {
  const { host } = new URL(parseBaseUrl(url, "rpc"));
  let previous = { blockMs: Number.POSITIVE_INFINITY, readMs: 0 };
  /** The device's time at the last reading that was followed by a newer block. */
  let advancedMs = Number.NEGATIVE_INFINITY;

  return async (): Promise<List> => {
    const data = AbiFunction.encodeData(clusterFunction);
    const [actualId, block, result] = await Promise.all([
      callRpc(url, "eth_chainId", []),
      callRpc(url, "eth_getBlockByNumber", ["latest", false]),
      callRpc(url, "eth_call", [{ to: contract, data }, "latest"]),
    ]);
    if (Number(actualId) !== chainId)
      throw new OptionError(`rpc: expected chain ${chainId}, but ${host} has ${Number(actualId)}`);
    if (result === "0x")
      throw new OptionError(`contract: there is none at ${contract}, according to ${host}`);
    const blockMs = 1_000 * Number(Object(block).timestamp);
    if (blockMs > previous.blockMs) advancedMs = previous.readMs;
    previous = { blockMs, readMs: Date.now() };
    // If the device's clock is wrong, only a new block shows that the endpoint is not stuck.
    const isFresh =
      Math.abs(Date.now() - blockMs) < blockAgeMsMax || isWithin(advancedMs, blockAgeMsMax);
    if (!isFresh && chainId !== localChainId)
      throw new Error(`rpc: ${host} has no block after ${new Date(blockMs).toISOString()}`);
    const { mandate, members } = AbiFunction.decodeResult(clusterFunction, result as Hex);
    // Before the first mandate, as after a recovery, no member has checked the others.
    return members.filter((one) => mandate > 0n && !one.revoked && !one.departing);
  };
}

async function callRpc(url: string, method: string, params: readonly unknown[]): Promise<unknown> {
  try {
    const response = await fetch(url, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ jsonrpc: "2.0", id: 1, method, params }),
      signal: AbortSignal.timeout(rpcTimeoutMs),
    });
    if (!response.ok) throw new Error(`status ${response.status}`);
    const { result, error } = Object(await response.json());
    if (result === undefined || result === null) throw new Error(error?.message ?? "no result");
    return result;
  } catch (cause) {
    throw new Error(`rpc: ${method} failed at ${new URL(url).host}: ${describeError(cause)}`);
  }
}
