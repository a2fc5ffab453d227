/**
 * The faults of a rehearsal's links and RPC calls. Members share their measured RPC_URLS and their gateway, so a
 * connection is traced to its member through the process that has opened it.
 */
import type { Socket } from "node:net";
import { ChangeError } from "../../lib/failure.ts";
import type { EnvironmentFaultRequest, FaultLabel, RpcBehaviour } from "../control/messages.ts";
import { listRpcLabels, toRpcMode } from "../network/endpoints.ts";
import { applyFault } from "../network/faultInjection.ts";
import { createLink, type Link } from "../network/link.ts";
import { createLinkFaults, type LinkFaults } from "../network/linkFaults.ts";
import type { FindCallerMode, RpcMode } from "../network/rpcProxy.ts";
import { canFindSocketOwners, findSocketOwner } from "../network/socketOwner.ts";
import type { HostedCvm } from "./cvms.ts";
import type { FindLinks } from "./gateway.ts";
import type { Processes } from "./processes.ts";
import { type FaultOrder, refuseFault } from "./running.ts";

export type MemberNetwork = {
  readonly findLinks: FindLinks;
  readonly findCallerMode: FindCallerMode;
  /** @returns a description of what was done */
  applyFault(request: EnvironmentFaultRequest, members: FaultOrder["members"]): Promise<string>;
  heal(): void;
  listLabels(cvm: HostedCvm): readonly FaultLabel[];
};

type Route = { readonly from: HostedCvm; readonly to: HostedCvm; readonly link: Link };

/**
 * Unlike `away`, this keeps the connection open. Otherwise each retry would have to be traced, which reads the machine's
 * whole table of sockets. The gateway forwards nothing meanwhile, so the fault would also hit the other members.
 */
const unreachable: RpcMode = {
  kind: "provider",
  tamper: async () => ({ status: 502, text: "Bad Gateway" }),
};

export function createMemberNetwork(
  listCvms: () => readonly HostedCvm[],
  { findPid }: Pick<Processes, "findPid">,
): MemberNetwork {
  const linkFaults = createLinkFaults();
  const routes: Route[] = [];
  const rpcFaults = new Map<number, { readonly behaviour: RpcBehaviour; readonly mode: RpcMode }>();
  const callers = new WeakMap<Socket, HostedCvm | undefined>();
  let numbers: FaultOrder["members"] = {};
  /** 0 for whatever was not a member at the last fault. */
  const getNumber = (cvm: HostedCvm | undefined) => numbers[cvm?.id ?? ""] ?? 0;

  function findCaller(socket: Socket): HostedCvm | undefined {
    if (callers.has(socket)) return callers.get(socket);
    const byPid = new Map(listCvms().map((cvm) => [findPid(cvm.processName), cvm]));
    const ports = { local: socket.remotePort ?? 0, remote: socket.localPort ?? 0 };
    const pid = findSocketOwner(
      ports,
      [...byPid.keys()].filter((each) => each !== null),
    );
    return callers.set(socket, pid === null ? undefined : byPid.get(pid)).get(socket);
  }

  function updateRoute({ from, to, link }: Route): void {
    link.set(linkFaults.getLinkState(getNumber(from), getNumber(to)));
  }

  function getLink(from: HostedCvm, to: HostedCvm): Link {
    const known = routes.find((route) => route.from === from && route.to === to);
    if (known !== undefined) return known.link;
    const route = { from, to, link: createLink() };
    routes.push(route);
    updateRoute(route);
    return route.link;
  }

  function change(mutate: (faults: LinkFaults) => void): void {
    mutate(linkFaults);
    routes.forEach(updateRoute);
  }

  function setRpc(number: number, behaviour: RpcBehaviour, nth = number): void {
    const mode = behaviour === "away" ? unreachable : toRpcMode(behaviour, nth);
    if (behaviour === "true") rpcFaults.delete(number);
    else rpcFaults.set(number, { behaviour, mode });
  }

  return {
    findLinks(client, port) {
      const to = listCvms().find(({ peerPort }) => peerPort === port);
      const from = to && findCaller(client);
      return from && to ? [getLink(from, to), getLink(to, from)] : null;
    },
    findCallerMode: (socket) =>
      rpcFaults.size === 0 ? null : (rpcFaults.get(getNumber(findCaller(socket)))?.mode ?? null),
    async applyFault(request, members) {
      if (!canFindSocketOwners)
        throw new ChangeError(
          "this fault needs Linux, because it reads from /proc which member opened a connection",
        );
      numbers = members;
      return await applyFault(request, {
        links: { change, reset: () => refuseFault("reset connections") },
        endpoints: { set: setRpc },
        clocks: { set: () => refuseFault("shift a CVM's clock") },
      });
    },
    heal() {
      rpcFaults.clear();
      change((faults) => faults.heal());
    },
    listLabels: (cvm) => [
      ...linkFaults.listLabels(getNumber(cvm)),
      ...listRpcLabels(rpcFaults.get(getNumber(cvm))?.behaviour ?? "true"),
    ],
  };
}
