/** Reports the apps whose measured OS matched no member's, at a sign-in of the last hour. */
import { z } from "zod";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import {
  adviseOnOsMismatch,
  describeOsMismatch,
  type OsMismatch,
} from "../../node/src/runtime/report/osMismatch.ts";
import { createNodeClient } from "../verify/node.ts";
import type { NamedEndpoint } from "./deadlines.ts";
import { type Diagnosis, doubtful, failure } from "./diagnosis.ts";

const mismatchSchema = z.object({
  appId: z.string(),
  instanceId: z.string(),
  deviceId: z.string(),
  osImageHash: z.string().nullable(),
  result: z.enum(["different", "unknown"]),
  registers: z.array(z.string()),
  isRefused: z.boolean(),
});
const statusSchema = z.object({ osMismatches: z.array(mismatchSchema).default([]) });

export async function checkAppOs(
  members: readonly NamedEndpoint[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const endpoints = members.map(({ member }) => member.endpoint);
  const diagnoses = (await fetchOsMismatches(endpoints, timeoutMs)).map(diagnose);
  // An app signs in at several members.
  return [...new Map(diagnoses.map((each) => [each.found, each])).values()];
}

/** A member that does not respond is left out. Other checks report it. */
export async function fetchOsMismatches(
  endpoints: readonly string[],
  timeoutMs: number,
): Promise<readonly OsMismatch[]> {
  const lists = endpoints.map(async (endpoint) => {
    const status = await createNodeClient(endpoint, timeoutMs).fetchJson(statusSchema, "/status");
    return status.kind === "none" ? [] : status.value.osMismatches;
  });
  return (await Promise.all(lists)).flat();
}

function diagnose(mismatch: OsMismatch): Diagnosis {
  const { appId, deviceId, isRefused } = mismatch;
  const outcome = isRefused ? "was refused, because" : "has signed in, although";
  const found = `the app ${appId} on the device ${deviceId} ${outcome} ${describeOsMismatch(mismatch)}`;
  const advice = adviseOnOsMismatch(mismatch);
  if (isRefused) return failure("apps' OS", printable(found), advice);
  const remedy = `${advice}. Unless you know that this OS was genuine, replace the secrets that the app can read`;
  return doubtful("apps' OS", printable(found), remedy);
}
