/** The names by which `deployment` and `run` show members. */
import { z } from "zod";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import { readJson } from "../../lib/readJson.ts";

export type MemberRef = { readonly member: string; readonly endpoint?: string | null };

const membersSchema = z.array(z.object({ wallet: z.string(), name: z.string() }));

/** @param response the body of `GET /members` */
export function parseMemberNames(response: string): NamesByWallet {
  const members = readJson(response, membersSchema);
  if (!members.ok) return new Map();
  return new Map(members.value.map(({ wallet, name }) => [wallet, name]));
}

/** The member's name, or its wallet if it is no longer on the contract, and its host if that is known. */
export function memberName({ member, endpoint }: MemberRef, names: NamesByWallet): string {
  const name = names.get(member) ?? member;
  const host = URL.parse(endpoint ?? "")?.host;
  return host === undefined ? name : `${name} (${host})`;
}
