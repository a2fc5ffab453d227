/** A member's answers about its containers: to clients, and to other members on behalf of clients. */
import { reasonOf } from "../../../errors.ts";
import { type At, type Served, z } from "../../../framework/service.ts";
import { sortedJson } from "../../typedCall.ts";
import { knownIn } from "../changes.ts";
import { type books, nameOf, replicasOf } from "../tables.ts";
import { containerOf } from "../views.ts";
import { templateHash } from "./containerConfig.ts";
import { findContainer, listContainers, logsOf, type WorkloadHost } from "./containers.ts";
import { findWorkloadHost } from "./findWorkloadHost.ts";
import { digestsOf } from "./image.ts";
import { outputOf, timeShape } from "./output.ts";
import { type Usage, usageAt } from "./usage.ts";

type MemberContext = At<typeof books>;
type Named = Served<{ readonly name: string }>;

const tailMax = 10_000;
const nonceShape = /^([0-9a-f]{2}){0,32}$/;

const question = z.union([
  z.strictObject({ logs: z.string(), tail: z.int().min(1).max(tailMax) }),
  z.strictObject({
    output: z.string(),
    tail: z.int().min(1).max(tailMax),
    after: z.string().regex(timeShape).nullable(),
  }),
  z.strictObject({ usage: z.string() }),
  z.strictObject({ name: z.string(), nonce: z.string().regex(nonceShape) }),
]);
type Question = z.output<typeof question>;

async function ask(at: MemberContext, member: string, question: Question): Promise<string> {
  const answer = await at.ask(member, Buffer.from(JSON.stringify(question)));
  return Buffer.from(answer).toString("utf8");
}

function replicasAt(at: MemberContext, { params, refuse }: Pick<Named, "params" | "refuse">) {
  return at.read(({ deployments, replicas }) => {
    const { name } = knownIn({ params, deployments, refuse });
    return replicasOf({ replicas }, name).filter(({ state }) => state !== "lost");
  });
}

export async function containersAt(
  { request }: Served<unknown>,
  at: MemberContext,
): Promise<Response> {
  const all = new URL(request.url).searchParams.get("all");
  const isWanted = (member: string) => member === at.member || (all !== null && all !== "0");
  const replicas = at.read((c) =>
    [...c.replicas.entries()].map(([, replica]) => containerOf(c, replica)),
  );
  return Response.json(replicas.filter(({ member }) => isWanted(member)));
}

/** Reads `tail` and `replica` of the query. */
function linesWanted({ params, request, refuse }: Named, at: MemberContext) {
  const { searchParams } = new URL(request.url);
  const tail = Number(searchParams.get("tail") ?? 100);
  if (!Number.isInteger(tail) || tail < 1 || tail > tailMax) {
    refuse(400, "request.invalid", { detail: `tail: expected a number from 1 to ${tailMax}` });
  }
  const one = searchParams.get("replica");
  const replicas = replicasAt(at, { params, refuse }).filter(({ id }) => id === (one ?? id));
  if (one !== null && replicas.length === 0) {
    const detail = `replica: expected one that GET /api/v1/deployments/${params.name} lists`;
    refuse(404, "replica.unknown", { detail, replica: one });
  }
  return { tail, replicas };
}

/** Returns the output of all replicas as one text, each below a header with its name. */
export async function logsFrom(asked: Named, at: MemberContext): Promise<Response> {
  const { tail, replicas } = linesWanted(asked, at);
  const texts = replicas.map(async ({ id, member, deployment }) => {
    const question = { logs: `${deployment}/${id}`, tail };
    const text = await ask(at, member, question).catch(
      (error) => `(no logs: ${reasonOf(error)})\n`,
    );
    return `==> ${id} at ${at.read((c) => nameOf(c, member))} <==\n${withoutHeaders(text)}`;
  });
  const headers = { "content-type": "text/plain; charset=utf-8" };
  return new Response((await Promise.all(texts)).join("\n"), { headers });
}

/** Returns what one replica has printed since the client's last call. So a node keeps nothing for a follower. */
export async function outputFrom(asked: Named, at: MemberContext): Promise<Response> {
  const { tail, replicas } = linesWanted(asked, at);
  const { searchParams } = new URL(asked.request.url);
  const [replica] = replicas;
  if (replica === undefined || !searchParams.has("replica")) {
    return asked.refuse(400, "request.invalid", { detail: "replica: expected a replica's id" });
  }
  const after = searchParams.get("after");
  if (after !== null && (!timeShape.test(after) || !(Date.parse(after) >= 0))) {
    asked.refuse(400, "request.invalid", { detail: "after: expected `until` of the last answer" });
  }
  const question = { output: `${replica.deployment}/${replica.id}`, tail, after };
  const answer = await ask(at, replica.member, question).catch((error: unknown) =>
    JSON.stringify({ text: "", until: after, problem: reasonOf(error) }),
  );
  return new Response(answer, { headers: { "content-type": "application/json" } });
}

export type ReplicaUsage = Pick<
  ReturnType<typeof containerOf>,
  "id" | "slot" | "member" | "endpoint" | "resources"
> & {
  /** null if it was not measured, and then `problem` says why. */
  readonly used: Usage | null;
  readonly problem: string | null;
};

export async function usageOf(asked: Named, at: MemberContext): Promise<Response> {
  const byMember = Map.groupBy(replicasAt(at, asked), ({ member }) => member);
  const answers = [...byMember].map(async ([member, replicas]) => {
    const measured = await ask(at, member, { usage: asked.params.name }).then(
      (text) => JSON.parse(text) as Record<string, Usage>,
      reasonOf,
    );
    return replicas.map((replica): ReplicaUsage => {
      const { deployment, id, slot, endpoint, resources } = at.read((c) => containerOf(c, replica));
      const shown = { id, slot, member, endpoint, resources };
      if (typeof measured === "string") return { ...shown, used: null, problem: measured };
      const used = measured[`${deployment}/${id}`] ?? null;
      return { ...shown, used, problem: used === null ? "it does not run" : null };
    });
  });
  return Response.json((await Promise.all(answers)).flat());
}

/** A replica can print what looks like another one's header. Such lines are indented. */
export const withoutHeaders = (text: string): string => text.replace(/^(?===>)/gm, " ");

/**
 * Proves what should run, and what does run. The first is a proof of the replicated state. The second comes from each
 * member that runs replicas, in a quote of its machine. So a client can compare both without trusting any host.
 */
export async function evidenceOf(
  { params, request, refuse }: Named,
  at: MemberContext,
): Promise<Response> {
  const nonce = new URL(request.url).searchParams.get("nonce") ?? "";
  if (!nonceShape.test(nonce)) {
    refuse(400, "request.invalid", {
      detail: "nonce: expected at most 32 bytes, in small hex digits",
    });
  }
  const replicas = replicasAt(at, { params, refuse });
  // Even without replicas, a member's quote says that none are wanted now.
  const members = replicas.length === 0 ? [at.member] : replicas.map(({ member }) => member);
  const answers = [...new Set(members)].map(async (member) => {
    const evidence = await ask(at, member, { name: params.name, nonce }).then(
      (text) => JSON.parse(text) as object,
      (error: unknown) => ({ problem: reasonOf(error) }),
    );
    return { member, ...evidence };
  });
  const desired = await at.prove("deployments", params.name);
  return Response.json({ desired, members: await Promise.all(answers) });
}

/** Answers another member. */
export async function answerOf(
  request: Uint8Array,
  at: MemberContext,
  socket: string | null,
): Promise<Uint8Array> {
  const wanted = question.parse(JSON.parse(Buffer.from(request).toString("utf8")));
  const workloadHost = socket === null ? null : (await findWorkloadHost(socket, at)).workloadHost;
  if (!("nonce" in wanted)) {
    if (workloadHost === null) throw new Error("this member has no container engine");
    return Buffer.from(await askEngine(workloadHost, wanted));
  }
  const runs = workloadHost === null ? [] : await runsOn(workloadHost);
  const { member, chain } = at;
  const { chainId, contract } = chain;
  const deployment = await wantedNow(at, wanted.name);
  const text = sortedJson({ chainId, contract, member, nonce: wanted.nonce, deployment, runs });
  return Buffer.from(JSON.stringify({ ...(await at.quote(text)), text }));
}

async function askEngine(host: WorkloadHost, wanted: Exclude<Question, { nonce: string }>) {
  if ("usage" in wanted) return JSON.stringify(await usageAt(host, wanted.usage));
  const container = await findContainer(host, "logs" in wanted ? wanted.logs : wanted.output);
  if ("output" in wanted) return JSON.stringify(await outputOf(host, container, wanted));
  if (container === null) throw new Error("there is no container yet, or none any more");
  return logsOf(host, container.id, wanted.tail);
}

async function runsOn(workloadHost: WorkloadHost): Promise<readonly object[]> {
  const running = [...(await listContainers(workloadHost))].filter(
    ([, { isRunning }]) => isRunning,
  );
  return Promise.all(
    running.map(async ([replica, { image, template }]) => {
      return { replica, image, template, digests: await digestsOf(workloadHost.engine, image) };
    }),
  );
}

/** An old proof of the wanted state stays valid for ever. The quote covers a nonce, so it says what is wanted now. */
async function wantedNow(
  at: Pick<MemberContext, "catchUp" | "read">,
  name: string,
): Promise<object | null> {
  await at.catchUp();
  const deployment = at.read(({ deployments }) => deployments.get(name));
  if (deployment === undefined) return null;
  const { image, spec } = deployment;
  return { name, image, replicas: spec.replicas, template: templateHash(spec) };
}
