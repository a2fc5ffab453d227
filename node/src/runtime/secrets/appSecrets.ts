/**
 * The passwords that `connect --secret` writes for the programs beside a node. Databases store their passwords, so these
 * never change: they remain those of the first KMS root under which they were used. The node supplies them, because a
 * CVM that boots under a later root cannot derive them.
 *
 * A caller proves with a ticket that it can reach a guest agent of the app, like the node itself.
 */
import { timingSafeEqual } from "node:crypto";
import { CallError } from "../calls/calls.ts";
import { appSecretNamePattern, appSecretPath, ticketPath } from "./appSecretPaths.ts";
import type { SharedSecrets } from "./sharedSecrets.ts";

/** Rejects with CallError command.denied, node.unavailable. */
export type ReadAppSecret = (name: string, ticket: string) => Promise<string>;

/** @param derive derives a secret through this CVM's guest agent */
export function createAppSecretReader(
  secrets: SharedSecrets,
  derive: (path: string) => Promise<string>,
): ReadAppSecret {
  let expectedTicket: Buffer | null = null;

  async function read(name: string, ticket: Buffer): Promise<string | null> {
    expectedTicket ??= Buffer.from(await derive(ticketPath));
    const isValid =
      ticket.length === expectedTicket.length && timingSafeEqual(ticket, expectedTicket);
    if (!isValid || !appSecretNamePattern.test(name)) return null;
    const [former] = await secrets.former(appSecretPath(name));
    return former ?? (await secrets.current(appSecretPath(name))).secret;
  }

  return async (name, ticket) => {
    const secret = await read(name, Buffer.from(ticket)).catch(({ message: reason }: Error) => {
      throw new CallError({ code: "node.unavailable", reason }, reason);
    });
    if (secret !== null) return secret;
    const reason = "expected a secret's name, and the ticket that this CVM's guest agent derives";
    throw new CallError({ code: "command.denied", reason }, reason);
  };
}
