/**
 * Refuses to follow a job book that does not exist, because rewards that are sent to its address would be lost.
 *
 * Other sources may be followed before they are created, and the command that creates a deployment book does so.
 */
import { getErrorMessage } from "../../errors.ts";
import type { PrecheckContext } from "../../framework/declarations.ts";
import { z } from "../../framework/service.ts";

const codeSchema = z.string().regex(/^0x[0-9a-f]*$/i);

export async function requireJobBookCode({
  params,
  body: { address },
  rpc,
  refuse,
  unavailable,
}: PrecheckContext<{ readonly address: string }>): Promise<void> {
  const { name } = params;
  if (name !== "jobbook") return;
  const failCheck = (reason: string) =>
    unavailable("chain.unreachable", {
      detail: `cannot check that there is a contract at ${address}: ${reason}`,
    });
  const result = await rpc("eth_getCode", [address, "latest"]).catch((error: unknown) =>
    failCheck(getErrorMessage(error)),
  );
  const code =
    codeSchema.safeParse(result).data ?? failCheck("the RPC endpoint's response is invalid");
  if (code !== "0x") return;
  refuse(409, "source.noCode", {
    detail: `there is no contract at ${address} on the cluster's chain, so rewards that are sent there would be lost. If the job book was just created, try again`,
  });
}
