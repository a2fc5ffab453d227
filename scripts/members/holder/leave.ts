/** A holder's `leave`: takes a member out of the cluster, and frees its token. It needs no host. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { confirm } from "../../deploy/transactions/confirm.ts";
import { memberName } from "../../deploymentState/deployment.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { printLine } from "../../lib/terminal.ts";
import {
  type HolderOptions,
  type Holding,
  listNames,
  releaseToken,
  warnOfApproval,
} from "./holding.ts";
import { writeMemberRecord } from "./memberFolder.ts";

export async function leaveCluster(
  holding: Holding,
  { memberDir, yes }: HolderOptions,
): Promise<Result> {
  const { tokens, record, signer } = holding;
  const [token] = tokens;
  if (token === undefined || tokens.length > 1)
    throw new UsageError(
      `${signer.address} has several tokens: expected --token with one of ${listNames(tokens)}`,
    );
  const { id, name, wallet } = token;
  const members = await holding.observe([]);
  const others = members.filter(({ tokenId }) => tokenId !== id);
  const down = others.filter(({ state }) => state.problem !== null);
  if (others.length < members.length && others.length - down.length < quorumSize(others.length)) {
    throw new Error(
      `without ${name}, the other ${others.length} members would have no healthy quorum: first repair ${listNames(down) || "that with another member"}`,
    );
  }
  await warnOfApproval(holding, token);
  const place = record.placed[record.tokens[`${id}`] ?? memberName(record.wallets, wallet) ?? ""];
  const document = { token: id, name, cvm: place?.cvm ?? null };
  if (wallet !== signer.address) {
    printLine(`${name} leaves the cluster, and token ${id} is taken from its wallet ${wallet}.`);
    if (!yes && !(await confirm("Go on?")))
      return { exitCode: exitCodes.failure, document, text: "Nothing was done." };
  }
  await writeMemberRecord(memberDir, { ...record, tokens: { ...record.tokens, [`${id}`]: null } });
  await releaseToken(holding, token);
  const cvm = place?.cvm
    ? `the CVM ${place.cvm} on ${place.machine}`
    : "its CVM, if it still has one";
  const text = `${name} has left, and token ${id} can be transferred. Delete ${cvm}.`;
  return { exitCode: exitCodes.success, document, text };
}
