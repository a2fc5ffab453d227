/** A malicious pending node, with a token and a machine of the right kind. */
import { expect, onTestFinished } from "vitest";
import type { Enclave } from "../../../../node/src/tee/own/enclave.ts";
import type { Arena } from "./arena.ts";
import { type Attacker, openEnclaveAt } from "./attacker.ts";
import { encodeRegistration } from "./contract.ts";
import { type Listener, listenAs } from "./listener.ts";
import { sameAppArgs, startMachine } from "./machines.ts";
import { patience } from "./patience.ts";

export type PendingNode = Attacker & Listener & { readonly enclave: Enclave };

/**
 * Members connect to it, and send it what they send to any pending node. It leaves with the test, if not before.
 *
 * @param endpoints the addresses that it registers, if not its real ones
 */
export async function startPendingNode(
  arena: Arena,
  endpoints: { readonly endpoint?: string; readonly peerEndpoint?: string } = {},
): Promise<PendingNode> {
  const { chain } = arena;
  const { sockets } = await startMachine({ names: ["node9"], args: sameAppArgs(arena) });
  const enclave = await openEnclaveAt(sockets[0] ?? "");
  const { address } = enclave.wallet;
  const attacker = await arena.bootOf(enclave);
  const listener = await listenAs(attacker, arena.of);
  const { bootKey } = attacker.identity;
  const tokenId = (await chain.reader.node(address)).tokenId || (await chain.mint(address));
  const own = { peerEndpoint: `127.0.0.1:${listener.port}`, ...endpoints };
  await chain.send(address, await encodeRegistration(enclave, tokenId, bootKey, own));
  const isPending = async () =>
    (await chain.reader.membership()).pending.some(({ wallet }) => wallet === address);
  await expect.poll(isPending, patience).toBe(true);
  onTestFinished(async () => {
    if (await isPending()) await chain.leave(address);
    await expect.poll(isPending, patience).toBe(false);
  });
  return { ...attacker, ...listener, enclave };
}
