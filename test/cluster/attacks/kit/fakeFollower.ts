/** A boot with a valid proof by a member's agent, which claims to hold everything that a leader sends. */
import type { Append, Message } from "../../../../node/src/consensus/message.ts";
import {
  type Attacker,
  type Contract,
  connectUntilAccepted,
  encodeHello,
  greet,
} from "./attacker.ts";
import { listenAs } from "./listener.ts";

export type FakeFollower = {
  /** The port to which the leader must connect. */
  readonly port: number;
  /** The greatest index that it claimed to hold. */
  claimed(): number;
};

/** Ends with the test. */
export async function startFakeFollower(
  attacker: Attacker,
  options: { readonly of: Contract; readonly leaderPort: number },
): Promise<FakeFollower> {
  const { of, leaderPort } = options;
  let claimed = 0;
  const hello = encodeHello(of, attacker.proof);
  const toLeader = await connectUntilAccepted(() => greet(leaderPort, attacker.identity, hello));
  const { port } = await listenAs(attacker, of, (frame) => {
    if (frame.kind !== "message" || frame.message.kind !== "append") return;
    const message = createAck(frame.message);
    toLeader.say({ kind: "message", message });
    claimed = Math.max(claimed, message.matchIndex);
  });
  return { port, claimed: () => claimed };
}

function createAck({ term, round, previous, entries }: Append): Extract<Message, { kind: "ack" }> {
  const { index, hash } = entries.at(-1) ?? previous;
  return { kind: "ack", term, status: "normal", matchIndex: index, matchHash: hash, round };
}
