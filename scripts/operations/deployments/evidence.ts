/**
 * Checks that the members run what is wanted. Their state proves what that is, and each member's machine vouches for
 * what it runs.
 *
 * Safety assumes: what `verify` does of quotes, and `receipt` of proofs. The answering node is not believed, but it can
 * leave out what else runs. That a proof is not an old one follows from the members' word, which covers a nonce of this
 * call.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { memberWord } from "../../../node/src/framework/memberWord.ts";
import { templateHash } from "../../../node/src/services/deployments/member/containerConfig.ts";
import { keptSpec } from "../../../node/src/services/deployments/spec.ts";
import { reasonOf } from "../../lib/failure.ts";
import type { NamesByWallet } from "../../lib/memberNames.ts";
import { readJson } from "../../lib/readJson.ts";
import { failed, ok, type StepTaken } from "../receipts/certificate.ts";
import { verifyProof } from "../receipts/proof.ts";
import type { SavedRoster } from "../receipts/roster.ts";
import type { ClusterOnChain } from "../verify/contract.ts";
import type { Standards } from "../verify/evidenceTypes.ts";
import { expectVouched } from "../verify/vouched.ts";
import { memberName } from "./memberName.ts";
import type { Cluster } from "./open.ts";

const quoted = z.object({ quote: z.string(), eventLog: z.string(), text: z.string() });
const answer = z.object({
  desired: z.unknown(),
  members: z.array(
    z.union([
      quoted.extend({ member: z.string() }),
      z.object({ member: z.string(), problem: z.string() }),
    ]),
  ),
});
type MemberStatement = z.output<typeof answer>["members"][number];

/** A member's statement in its quote. @see told.ts of the service */
const word = z.object({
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
const row = z.object({
  image: z.string().nullable(),
  spec: keptSpec,
});

export type Held = {
  readonly cluster: ClusterOnChain;
  readonly standards: Standards;
  readonly roster: SavedRoster;
  readonly names: NamesByWallet;
};

export async function examineDeployment(
  { text }: Pick<Cluster, "text">,
  name: string,
  held: Held,
): Promise<readonly StepTaken[]> {
  const nonce = randomBytes(32).toString("hex");
  const path = `/api/v1/deployments/${encodeURIComponent(name)}/evidence?nonce=${nonce}`;
  const read = readJson(await text(path), answer);
  if (!read.ok) return [failed("answer", read.problem)];
  const { desired, members } = read.value;
  const count = new Set(members.map(({ member }) => member)).size;
  if (count === 0 || count < members.length) {
    return [failed("answer", "expected members, and each of them once")];
  }
  const { steps, wanted } = await desiredIn(desired, name, held.roster);
  if (wanted === null) return steps;
  const { image, replicas } = wanted;
  const found = await Promise.all(
    members.map((report) => examineMember(report, { ...held, ...wanted, name, nonce })),
  );
  const running = found.reduce((sum, { count }) => sum + count, 0);
  const summary = `${running} of ${replicas} run ${image} with the settings that are wanted`;
  const last = running >= replicas ? ok("replicas", summary) : failed("replicas", summary);
  return [...steps, ...found.flatMap((each) => each.steps), last];
}

/** Reads the spec from a state that a quorum of the contract's members signed. */
async function desiredIn(proof: unknown, name: string, roster: SavedRoster) {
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
  const read = readJson(bytes.toString("utf8"), row);
  const image = read.ok ? read.value.image : null;
  if (!read.ok || image === null) {
    const why = read.ok ? "its image is still looked for" : "it is not there";
    return { wanted: null, steps: [...steps, failed("deployment", why)] };
  }
  const { spec } = read.value;
  const { replicas } = spec;
  const wanted = { image, replicas, template: templateHash(spec) };
  return { wanted, steps: [...steps, ok("deployment", `${replicas} of ${image}`)] };
}

type ExpectedRun = Held & {
  readonly name: string;
  readonly nonce: string;
  /** The proven value, as in the next fields. */
  readonly image: string;
  readonly replicas: number;
  /** `templateHash` of the spec. */
  readonly template: string;
};

async function examineMember(
  report: MemberStatement,
  { cluster, standards, names, ...expected }: ExpectedRun,
): Promise<{ readonly steps: readonly StepTaken[]; readonly count: number }> {
  const member = cluster.members.find(({ id }) => id === report.member);
  const step = memberName(report, names);
  const refused = (detail: string) => ({ steps: [failed(step, detail)], count: 0 });
  if ("problem" in report) return refused(report.problem);
  if (member === undefined) return refused("the contract does not list it");
  try {
    await expectVouched(memberWord("deployments", report.text), { ...report, member }, standards);
  } catch (error) {
    return refused(reasonOf(error));
  }
  return judgeWord({ ...report, step }, { cluster, ...expected });
}

/** Judges a text that the member's machine vouches for. */
export function judgeWord(
  { member, text, step }: { readonly member: string; readonly text: string; readonly step: string },
  {
    cluster,
    name,
    nonce,
    image,
    replicas,
    template,
  }: Omit<ExpectedRun, keyof Held> & {
    readonly cluster: Pick<ClusterOnChain, "chainId" | "contract">;
  },
) {
  const read = readJson(text, word);
  if (!read.ok) return { steps: [failed(step, `its text: ${read.problem}`)], count: 0 };
  const { runs, deployment, ...domain } = read.value;
  const { chainId, contract } = cluster;
  for (const [field, expected] of Object.entries({ chainId, contract, member, nonce })) {
    const actual = domain[field as keyof typeof domain];
    if (actual === expected) continue;
    return { steps: [failed(step, `${field}: expected ${expected}, got ${actual}`)], count: 0 };
  }
  if (!isDeepStrictEqual(deployment, { name, image, replicas, template })) {
    const now = deployment === null ? "none" : `${deployment.replicas} of ${deployment.image}`;
    const why = `now ${now} are wanted, or with other settings: the proof is an old one`;
    return { steps: [failed(step, why)], count: 0 };
  }
  const own = runs.filter(({ replica }) => replica.startsWith(`${name}/`));
  const [, digest = ""] = /(sha256:[0-9a-f]{64})$/.exec(image) ?? [];
  const steps = own.map((replica) => {
    const what = `${replica.replica} runs ${replica.digests[0] ?? replica.image}`;
    const isImage =
      replica.image === digest || replica.digests.some((each) => each.endsWith(`@${digest}`));
    if (!isImage) return failed(step, `${what}, expected ${image}`);
    if (replica.template === template) return ok(step, what);
    return failed(step, `${what} with other settings than are wanted, such as its command`);
  });
  return {
    steps: own.length > 0 ? steps : [ok(step, "it runs none of them now")],
    count: steps.filter(({ result }) => result === "ok").length,
  };
}
