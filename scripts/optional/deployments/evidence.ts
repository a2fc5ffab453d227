/**
 * Checks that the members run the requested spec. A state proof gives the spec, and each member's quote attests what it
 * runs.
 *
 * Safety assumes: the same as `verify` for quotes, and as `receipt` for proofs. The responding node is not trusted, but
 * it can hide other workloads that are running. The members' statements include this call's nonce, which shows that the
 * proof is not stale.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { memberWord } from "../../../node/src/framework/memberWord.ts";
import { templateHash } from "../../../node/src/optional/deployments/member/containerConfig.ts";
import { storedSpec } from "../../../node/src/optional/deployments/spec.ts";
import { describeError } from "../../lib/failure.ts";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import { readJson } from "../../lib/readJson.ts";
import { requireAttested } from "../../verify/attestedStatement.ts";
import type { ClusterOnChain } from "../../verify/contract.ts";
import type { AttestationPolicy } from "../../verify/evidenceTypes.ts";
import { failed, ok, type VerificationStep } from "../../verify/receipts/certificate.ts";
import { verifyProof } from "../../verify/receipts/proof.ts";
import type { SavedRoster } from "../../verify/receipts/roster.ts";
import { memberName } from "./memberName.ts";
import type { Cluster } from "./open.ts";

const quotedTextSchema = z.object({ quote: z.string(), eventLog: z.string(), text: z.string() });
const evidenceSchema = z.object({
  desired: z.unknown(),
  members: z.array(
    z.union([
      quotedTextSchema.extend({ member: z.string() }),
      z.object({ member: z.string(), problem: z.string() }),
    ]),
  ),
});
type MemberStatement = z.output<typeof evidenceSchema>["members"][number];

/** A member's statement in its quote, as the deployments service writes it. */
const statementSchema = z.object({
  chainId: z.number(),
  contract: z.string(),
  member: z.string(),
  nonce: z.string(),
  /** The present spec; null: there is no deployment of that name. */
  deployment: z
    .object({
      name: z.string(),
      image: z.string().nullable(),
      replicas: z.number(),
      template: z.string(),
    })
    .nullable(),
  runs: z.array(
    z.object({
      replica: z.string(),
      image: z.string(),
      digests: z.array(z.string()),
      template: z.string(),
    }),
  ),
});
const deploymentRowSchema = z.object({
  image: z.string().nullable(),
  spec: storedSpec,
});

export type VerificationContext = {
  readonly cluster: ClusterOnChain;
  readonly attestationPolicy: AttestationPolicy;
  readonly roster: SavedRoster;
  readonly names: NamesByWallet;
};

export async function verifyDeployment(
  { text }: Pick<Cluster, "text">,
  name: string,
  context: VerificationContext,
): Promise<readonly VerificationStep[]> {
  const nonce = randomBytes(32).toString("hex");
  const path = `/api/v1/deployments/${encodeURIComponent(name)}/evidence?nonce=${nonce}`;
  const parsed = readJson(await text(path), evidenceSchema);
  if (!parsed.ok) return [failed("answer", parsed.problem)];
  const { desired, members } = parsed.value;
  const count = new Set(members.map(({ member }) => member)).size;
  if (count === 0 || count < members.length) {
    return [failed("answer", "expected at least one member, without duplicates")];
  }
  const { steps, wanted } = await readDesiredSpec(desired, name, context.roster);
  if (wanted === null) return steps;
  const { image, replicas } = wanted;
  const memberResults = await Promise.all(
    members.map((report) => verifyMemberStatement(report, { ...context, ...wanted, name, nonce })),
  );
  const running = memberResults.reduce((sum, { count }) => sum + count, 0);
  const summary = `${running} of ${replicas} run ${image} with the requested settings`;
  const replicasStep = running >= replicas ? ok("replicas", summary) : failed("replicas", summary);
  return [...steps, ...memberResults.flatMap((each) => each.steps), replicasStep];
}

/** Reads the spec from a state that a quorum of the contract's members signed. */
async function readDesiredSpec(proof: unknown, name: string, roster: SavedRoster) {
  const { steps, proof: proven } = await verifyProof(JSON.stringify(proof), roster);
  const key = `dstack-cluster/deployments/deployments/${name}`;
  const keyText = proven?.key.text ?? "another key";
  if (keyText !== key) {
    return {
      wanted: null,
      steps: [...steps, failed("deployment", `expected ${key}, got ${keyText}`)],
    };
  }
  const bytes = Buffer.from(proven?.held?.value.base64 ?? "", "base64");
  const parsed = readJson(bytes.toString("utf8"), deploymentRowSchema);
  const image = parsed.ok ? parsed.value.image : null;
  if (!parsed.ok || image === null) {
    const reason = parsed.ok ? "its image is still being resolved" : "it does not exist";
    return { wanted: null, steps: [...steps, failed("deployment", reason)] };
  }
  const { spec } = parsed.value;
  const { replicas } = spec;
  const wanted = { image, replicas, template: templateHash(spec) };
  return { wanted, steps: [...steps, ok("deployment", `${replicas} of ${image}`)] };
}

type ExpectedRun = VerificationContext & {
  readonly name: string;
  readonly nonce: string;
  /** This field and the following ones come from the state proof. */
  readonly image: string;
  readonly replicas: number;
  /** `templateHash` of the spec. */
  readonly template: string;
};

async function verifyMemberStatement(
  report: MemberStatement,
  { cluster, attestationPolicy, names, ...expected }: ExpectedRun,
): Promise<{ readonly steps: readonly VerificationStep[]; readonly count: number }> {
  const member = cluster.members.find(({ id }) => id === report.member);
  const step = memberName(report, names);
  const refused = (detail: string) => ({ steps: [failed(step, detail)], count: 0 });
  if ("problem" in report) return refused(report.problem);
  if (member === undefined) return refused("the contract does not list it");
  try {
    await requireAttested(
      memberWord("deployments", report.text),
      { ...report, member },
      attestationPolicy,
    );
  } catch (error) {
    return refused(describeError(error));
  }
  return checkStatement({ ...report, step }, { cluster, ...expected });
}

/** Checks a statement whose quote has been verified. */
export function checkStatement(
  { member, text, step }: { readonly member: string; readonly text: string; readonly step: string },
  {
    cluster,
    name,
    nonce,
    image,
    replicas,
    template,
  }: Omit<ExpectedRun, keyof VerificationContext> & {
    readonly cluster: Pick<ClusterOnChain, "chainId" | "contract">;
  },
) {
  const parsed = readJson(text, statementSchema);
  if (!parsed.ok) return { steps: [failed(step, `its text: ${parsed.problem}`)], count: 0 };
  const { runs, deployment, ...domain } = parsed.value;
  const { chainId, contract } = cluster;
  for (const [field, expected] of Object.entries({ chainId, contract, member, nonce })) {
    const actual = domain[field as keyof typeof domain];
    if (actual === expected) continue;
    return { steps: [failed(step, `${field}: expected ${expected}, got ${actual}`)], count: 0 };
  }
  if (!isDeepStrictEqual(deployment, { name, image, replicas, template })) {
    const currentSpec =
      deployment === null ? "none" : `${deployment.replicas} of ${deployment.image}`;
    const reason = `the proof is outdated: the current spec is ${currentSpec}, or has other settings`;
    return { steps: [failed(step, reason)], count: 0 };
  }
  const deploymentRuns = runs.filter(({ replica }) => replica.startsWith(`${name}/`));
  const [, digest = ""] = /(sha256:[0-9a-f]{64})$/.exec(image) ?? [];
  const steps = deploymentRuns.map((replica) => {
    const description = `${replica.replica} runs ${replica.digests[0] ?? replica.image}`;
    const isExpectedImage =
      replica.image === digest || replica.digests.some((each) => each.endsWith(`@${digest}`));
    if (!isExpectedImage) return failed(step, `${description}, expected ${image}`);
    if (replica.template === template) return ok(step, description);
    return failed(
      step,
      `${description} with settings that differ from the requested ones, such as its command`,
    );
  });
  return {
    steps: deploymentRuns.length > 0 ? steps : [ok(step, "it runs none of them now")],
    count: steps.filter(({ result }) => result === "ok").length,
  };
}
