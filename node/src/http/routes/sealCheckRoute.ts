/** The route of `dstack-cluster backup --check`. A backup's own signature stands in for a login. */
import type { Context } from "hono";
import { frameBytesMax } from "../../runtime/backup/format.ts";
import { claimHeader, claimSchema } from "../../runtime/backup/sealCheck.ts";
import { CallError } from "../../runtime/calls/calls.ts";
import { readBytes } from "../message/body.ts";
import { invalid } from "../message/jsonBody.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import type { AppOptions, Endpoint } from "./endpoint.ts";

export const sealCheckRoute: Endpoint = {
  method: "POST",
  path: "/@cluster/backup/check",
  about:
    "for `dstack-cluster backup --check`: reports whether a backup's sealed part opens, and reveals none of it",
  handle: check,
};

async function check({ backups }: AppOptions, { req }: Context): Promise<HttpResponse> {
  const claim = parseClaim(req.header(claimHeader) ?? "");
  if (backups === undefined) {
    const reason = "this node has no keys for backups";
    throw new CallError({ code: "node.unavailable", reason }, reason);
  }
  const problem = await backups.checkSeal(claim, () => readBytes(req.raw, frameBytesMax));
  return jsonResponse({ problem });
}

function parseClaim(text: string) {
  try {
    return claimSchema.parse(JSON.parse(text));
  } catch {
    throw invalid(
      claimHeader,
      `${claimHeader}: expected the signed fields of a backup's header; use \`dstack-cluster backup --check\``,
    );
  }
}
