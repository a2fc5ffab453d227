/**
 * Lets clients send requests so that no single host knows both the client and the request: one member relays the
 * encrypted request, and another decrypts and handles it (Oblivious HTTP, RFC 9458).
 *
 * Safety assumes: the hosts of the relaying member and the handling member do not cooperate.
 */
import { hexToBytes } from "@noble/hashes/utils.js";
import { service, z } from "../../framework/service.ts";
import {
  mediaTypes,
  openRequest,
  readKeyConfig,
  writeKeyList,
} from "../../sealed/encapsulation.ts";
import { createKeyRing } from "../../sealed/keyRing.ts";
import { address } from "../../services/signed.ts";
import { createGateway } from "./gateway.ts";
import {
  createTrafficFetcher,
  fetchKeyStatement,
  handlePeerRequest,
  isRelaying,
  listCircuits,
  type MemberContext,
  privacyTables,
  sumTraffic,
} from "./members.ts";
import { createRelay } from "./relay.ts";

const relaySettings = z
  .strictObject({
    member: address
      .optional()
      .describe(
        "by default one that does not relay; without nodeType, also one that has no region",
      ),
    relays: z.boolean().default(true),
    nodeType: z
      .enum(["mixnode", "relay", "gateway"])
      .optional()
      .describe("asks for one more relay; every member has all three roles"),
    region: z.string().min(1).max(64).optional().describe("a label that nothing checks"),
  })
  .refine(({ member, relays }) => relays || member !== undefined, "expected a member");

/** Created for each node, because keys and counts are not part of the replicated state. */
export function createPrivacyService() {
  const ring = createKeyRing(() => performance.now(), openRequest);
  const gateway = createGateway(ring);
  const relay = createRelay(gateway, () => performance.now());
  const fetchTraffic = createTrafficFetcher();
  const traffic = (context: MemberContext) => ({
    relays: isRelaying(context),
    ...relay.traffic(),
    answered: gateway.handledCount(),
    uptimeMs: Math.round(performance.now()),
  });

  return service("privacy", privacyTables)
    .restored(({ resting, regions, cluster }) => {
      const formerMembers = new Set(
        [...resting.entries(), ...regions.entries()]
          .map(([member]) => member)
          .filter((member) => !cluster.members.includes(member)),
      );
      for (const member of formerMembers)
        for (const rows of [resting, regions]) rows.delete(member);
      if (formerMembers.size === 0) return [];
      return [
        `Relay settings of old members are dropped: ${formerMembers.size}. The new members relay, and have no region. Change that with POST /api/v1/privacy/relays.`,
      ];
    })
    .command(
      "POST /api/v1/privacy/relays",
      {
        about: "turns relaying at a member off or on; it is on by default",
        body: relaySettings,
      },
      (context) => {
        const { relays, region, nodeType } = context.body;
        const mayOnlyLabel = region !== undefined && nodeType === undefined;
        const { members } = context.cluster;
        const detail = "all members relay already: expected a new member, which `join` adds";
        const member =
          context.body.member ??
          members.find((wallet) => context.resting.has(wallet)) ??
          members.find((wallet) => mayOnlyLabel && !context.regions.has(wallet)) ??
          context.refuse(409, "privacy.allRelay", { detail });
        if (!members.includes(member))
          context.refuse(404, "privacy.unknown", unknownMemberDetail(members, member));
        if (relays) context.resting.delete(member);
        else context.resting.set(member, true);
        if (region !== undefined) context.regions.set(member, region);
        return { member, relays, ...(region !== undefined && { region }) };
      },
    )
    .raw(
      "GET /api/v1/privacy",
      { open: true, about: "the number of relays, and their total number of requests" },
      async (_request, context) => Response.json(sumTraffic(await fetchTraffic(context))),
    )
    .raw(
      "GET /api/v1/privacy/circuits",
      {
        open: true,
        about:
          "the available pairs of relay and gateway member, with their numbers of requests; `isInUse`: one was relayed in the last 10 minutes",
      },
      async (_request, context) => Response.json(listCircuits(await fetchTraffic(context))),
    )
    .raw(
      "GET /api/v1/privacy/keys",
      { open: true, about: "each member's key for sealed requests, with its signature and quote" },
      async (_request, context) => {
        const statements = await Promise.all(
          context.members().map((member) => fetchKeyStatement(member, context)),
        );
        return Response.json({
          relay: context.member,
          keys: statements.filter((candidate) => candidate !== null),
        });
      },
    )
    .raw(
      "GET /api/v1/privacy/keys/:member",
      { open: true, about: `one member's key, as ${mediaTypes.keys}` },
      async ({ params, refuse, unavailable }, context) => {
        const member = params.member.toLowerCase();
        const members = context.members();
        if (!members.includes(member)) {
          return refuse(404, "privacy.unknown", unknownMemberDetail(members, member));
        }
        const statement = await fetchKeyStatement(member, context);
        if (statement === null) return unavailable("privacy.away", { member });
        const keys = writeKeyList([readKeyConfig(hexToBytes(statement.config))]);
        return new Response(keys, { headers: { "content-type": mediaTypes.keys } });
      },
    )
    .raw(
      "POST /api/v1/privacy/relay/:member",
      { open: true, about: `relays a sealed request to that member, ${mediaTypes.request}` },
      relay.handle,
    )
    .raw(
      "GET /api/v1/privacy/relays",
      { open: true, about: "each relay's health and number of requests" },
      async (_request, context) => {
        const findRegion = (member: string) => context.read(({ regions }) => regions.get(member));
        const trafficReports = await fetchTraffic(context);
        return Response.json(
          trafficReports.map((relay) => ({ ...relay, region: findRegion(relay.member) })),
        );
      },
    )
    .answer((request, context) => handlePeerRequest(request, context, { ring, gateway, traffic }));
}

function unknownMemberDetail(members: readonly string[], member: string) {
  return { member, detail: `expected a member of this cluster: ${members.join(" or ")}` };
}
