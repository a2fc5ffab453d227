import { describeFormats } from "../framework/formats.ts";
import type { Member } from "../runtime/memberTypes.ts";
import { type MemberFormats, trackMemberFormats } from "../runtime/state/memberFormats.ts";
import { createEarlierFormats } from "../services/load.ts";
import type { NodeContext } from "./nodeContext.ts";

const responseMsMax = 5_000;

/** @param getMember is called only once the member has started */
export function createMemberFormats(
  { services, nodeState }: NodeContext,
  getMember: () => Member,
): MemberFormats {
  return trackMemberFormats({
    own: describeFormats(services),
    earlier: createEarlierFormats(services),
    replica: () => getMember().runner.replica(),
    read: (reader) => getMember().replicated.read(reader),
    names: nodeState.names,
    async request(to, service, payload) {
      const peers = getMember().peers();
      if (peers === null) throw new Error("the peer channel is not open yet");
      return await peers.request(to, { kind: "service", service, payload }, responseMsMax);
    },
    propose(request) {
      const { calls, runner } = getMember();
      calls.command((ticket) => runner.propose(ticket, request)).catch(() => undefined);
    },
    nowMs: () => performance.now(),
  });
}
