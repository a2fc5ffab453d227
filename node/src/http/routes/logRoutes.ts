/** The routes with which root reads this node's log. They need no leader, no chain and no store. */
import type { Context } from "hono";
import { z } from "zod";
import { CallError } from "../../runtime/calls/calls.ts";
import { logsAttestationPath, logsPath, type MemberLog } from "../../runtime/report/memberLog.ts";
import { getClientNetwork } from "../clientAddress.ts";
import { lengthMax, verifyPassword } from "../etcd/passwords.ts";
import { readBody } from "../message/body.ts";
import { invalid, parseJsonBody } from "../message/jsonBody.ts";
import { RequestError } from "../message/problem.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";
import type { AppOptions, Bindings, Endpoint } from "./endpoint.ts";

type LogOptions = Pick<AppOptions, "memberLog">;

export const logRoutes = [
  {
    method: "POST",
    path: logsPath,
    about: "the latest lines that this node has logged; needs root's password",
    details: "The command `logs` verifies the node before it sends the password.",
    body: {
      password: "root's password",
      tail: "at most this many lines, from the end",
      from: "the `next` of an earlier response, for the lines since then",
    },
    handle: readLog,
  },
  {
    method: "GET",
    path: logsAttestationPath,
    about: "a quote of this node's TLS key that needs no chain, for the command `logs`",
    handle: async (options: LogOptions) => jsonResponse(await requireLog(options).prove()),
  },
] as const satisfies readonly Endpoint[];

const name = "root";
const requestSchema = z.strictObject({
  password: z.string().max(lengthMax - name.length),
  tail: z.int().nonnegative().optional(),
  from: z.int().nonnegative().optional(),
});

async function readLog(options: LogOptions, context: Context<Bindings>): Promise<HttpResponse> {
  const parsed = requestSchema.safeParse(await parseJsonBody(await readBody(context.req.raw)));
  if (!parsed.success) {
    const message = `the body: expected root's "password", and optionally whole numbers in "tail" and "from"`;
    throw invalid("body", message);
  }
  const { password, ...selection } = parsed.data;
  const memberLog = requireLog(options);
  const call = { address: getClientNetwork(context.env?.incoming), signal: context.req.raw.signal };
  if (!(await verifyPassword(call, { name, password }, await memberLog.findRootHash()))) {
    const message = "authentication failed: expected root's password, as this member last saw it";
    throw new RequestError({ code: "request.unauthorized" }, message);
  }
  return jsonResponse(memberLog.read(selection));
}

function requireLog({ memberLog }: LogOptions): MemberLog {
  if (memberLog !== undefined) return memberLog;
  const reason = "this node keeps no log";
  throw new CallError({ code: "node.unavailable", reason }, reason);
}
