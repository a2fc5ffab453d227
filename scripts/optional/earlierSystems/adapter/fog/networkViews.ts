/**
 * The dashboard, relays, peers and benchmarks as Fog Compute's clients read them. A mixnode is a member that relays
 * oblivious requests, a packet is one such request, and the mesh is the members' channels to each other.
 */

import type {
  Circuit,
  MemberTraffic,
  sumTraffic,
} from "../../../../../node/src/optional/privacy/members.ts";
import type { LiveReport } from "../../../../../node/src/runtime/api/liveReport.ts";
import type { Market } from "../../../jobs/worker/market.ts";
import { createLoadMeter, nullIfLate } from "./load.ts";
import { type TokenStats, toWholeUnits } from "./tokenViews.ts";
import { share, sum, type Views } from "./views.ts";

type Reader = Pick<Market, "call" | "raw">;
type RelayTotals = ReturnType<typeof sumTraffic>;
type Summary = LiveReport & {
  readonly services: {
    readonly privacy: RelayTotals | null;
    readonly devices: { readonly devices: number; readonly hoursGiven: number } | null;
  };
};
type PeerTotals = {
  readonly peers: number;
  readonly connected: number;
  readonly sent: { readonly messages: number };
  readonly received: { readonly messages: number };
};

export function createNetworkViews(market: Reader): Views {
  const measureLoad = createLoadMeter(market);
  const read = <Result>(path: string) => nullIfLate(market.call<Result>(`GET ${path}`));
  const readCircuits = () => read<readonly Circuit[]>("/api/privacy/circuits");
  return {
    async "GET /api/dashboard/stats"({ services: { privacy, devices } }: Summary) {
      const [peers, circuits, token, { latency, ...usage }] = await Promise.all([
        read<PeerTotals>("/peers/stats"),
        readCircuits(),
        read<TokenStats>("/api/v1/governance/stats"),
        measureLoad(),
      ]);
      return {
        betanet: {
          mixnodes: privacy?.relays ?? null,
          activeConnections: circuits?.length ?? null,
          packetsProcessed: privacy?.relayed ?? null,
          status: privacy && rateRelays(privacy),
        },
        bitchat: {
          activePeers: peers?.connected ?? null,
          messagesDelivered: peers?.received.messages ?? null,
          // Members have no unencrypted channel.
          encryptionStatus: true,
          meshHealth: peers && rateMesh(peers),
        },
        benchmarks: { avgLatency: latency, ...usage },
        idle: { totalDevices: devices?.devices ?? null, computeHours: devices?.hoursGiven ?? null },
        tokenomics: {
          totalSupply: toWholeUnits(token?.supply ?? null),
          activeStakers: token?.stakers ?? null,
        },
        privacy: summarizeCircuits(circuits),
      };
    },
    "GET /api/betanet/status": async (relays: readonly MemberTraffic[]) =>
      toNetworkStatus(relays, await read<readonly Peer[]>("/peers")),
    "POST /api/betanet/deploy": (result: {
      readonly member: string;
      readonly relays: boolean;
      readonly status?: "deploying";
    }) => ({
      success: true,
      nodeId: result.member,
      status: result.status ?? (result.relays ? "active" : "inactive"),
    }),
    "GET /api/privacy/stats": async () => ({
      ...summarizeCircuits(await readCircuits()),
      totalBandwidth: null,
      avgLatency: null,
    }),
    "GET /api/privacy/circuits": (circuits: readonly Circuit[]) => ({
      circuits: circuits.map(toFogCircuit),
    }),
    "GET /api/p2p/stats": ({ peers, connected, sent, received }: PeerTotals) => ({
      connectedPeers: connected,
      messagesSent: sent.messages,
      messagesReceived: received.messages,
      protocols: { ble: null, htx: null, mesh: connected },
      networkHealth: share(connected, peers),
    }),
    "GET /api/benchmarks/data": async () => ({ ...(await measureLoad()), timestamp: Date.now() }),
    "POST /api/benchmarks/start": ({ id }: { readonly id: string }) => ({
      success: true,
      benchmarkId: id,
      status: "running",
    }),
    "POST /api/benchmarks/stop": ({ stopped }: { readonly stopped: string | null }) => ({
      success: true,
      benchmarkId: stopped,
      status: "stopped",
    }),
  };
}

/** An oblivious request needs a relay, and another member as its gateway. */
function rateRelays(totals: Pick<RelayTotals, "members" | "healthy" | "relays">) {
  if (totals.relays === 0 || totals.healthy < 2) return "offline";
  return totals.healthy < totals.members ? "degraded" : "online";
}

/** The mesh is fair as long as the member and its connected peers are a majority. */
function rateMesh({ peers, connected }: PeerTotals) {
  if (connected === peers) return "good";
  return 2 * (connected + 1) > peers + 1 ? "fair" : "poor";
}

/** The share of the requests that got a response. */
function measureHealth(circuits: readonly Circuit[]): number | null {
  const relayed = sum(circuits, (circuit) => circuit.relayed ?? 0);
  return share(relayed - sum(circuits, ({ failed }) => failed ?? 0), relayed);
}

function summarizeCircuits(circuits: readonly Circuit[] | null) {
  return {
    activeCircuits: circuits?.length ?? null,
    circuitHealth: circuits && measureHealth(circuits),
  };
}

function toFogCircuit(circuit: Circuit) {
  const hops = [circuit.relay.member, circuit.gateway.member];
  return {
    id: hops.join("/"),
    hops,
    requests: circuit.relayed,
    health: measureHealth([circuit]),
    bandwidth: null,
    latency: null,
    created: null,
  };
}

type Peer = { readonly wallet: string; readonly roundTripMs: number | null };

/** @param peers the other members, as seen by one member; null if it did not report them */
function toNetworkStatus(reports: readonly MemberTraffic[], peers: readonly Peer[] | null) {
  const healthy = reports.filter((report) => report.isHealthy);
  const active = healthy.filter(({ relays }) => relays).length;
  const roundTripsMs = peers?.flatMap(({ roundTripMs }) => roundTripMs ?? []) ?? [];
  const mixnodes = healthy.flatMap((report, index) => {
    const peer = peers?.find(({ wallet }) => wallet === report.member);
    // The member that lists its peers is not among them.
    const latency = peers && (peer === undefined ? 0 : peer.roundTripMs);
    // The control panel crashes on a mixnode without a latency.
    if (latency === null) return [];
    const angle = (2 * Math.PI * index) / healthy.length;
    return {
      id: report.member,
      address: report.endpoint,
      status: report.relays ? "active" : "inactive",
      packetsProcessed: report.relayed,
      uptime: report.uptimeMs === undefined ? null : report.uptimeMs / 1_000,
      latency,
      reputation: null,
      // Where the panel draws it. It joins mixnodes that are less than 5 apart, and all members are connected.
      position: { x: 2.4 * Math.cos(angle), y: 2.4 * Math.sin(angle), z: 0 },
    };
  });
  return {
    status: rateRelays({ members: reports.length, healthy: healthy.length, relays: active }),
    nodes: { total: reports.length, active, inactive: reports.length - active },
    network: {
      latency: share(sum(roundTripsMs, Number), roundTripsMs.length),
      bandwidth: null,
      throughput: null,
      packetsProcessed: sum(healthy, ({ relayed }) => relayed),
    },
    lastUpdated: new Date().toISOString(),
    health: Math.round((100 * healthy.length) / reports.length),
    mixnodes,
  };
}
