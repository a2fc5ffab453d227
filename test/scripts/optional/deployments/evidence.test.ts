import { expect, test } from "vitest";
import {
  checkStatement,
  type VerificationContext,
  verifyDeployment,
} from "../../../../scripts/optional/deployments/evidence.ts";

const digest = `sha256:${"4f".repeat(32)}`;
const cluster = { chainId: 1, contract: "0xc" };
const template = "5a".repeat(32);
const deployment = { name: "web", image: `shop/web@${digest}`, replicas: 1, template };
const expected = { cluster, nonce: "aa", ...deployment };
const run = {
  replica: "web/9-0",
  image: "sha256:1",
  digests: [`elsewhere/web@${digest}`],
  template,
};
const statement = { ...cluster, member: "0xa", nonce: "aa", deployment, runs: [run] };

function judge(overrides: object) {
  const text = JSON.stringify({ ...statement, ...overrides });
  const { steps, count } = checkStatement({ member: "0xa", text, step: "slot 0" }, expected);
  return { results: steps.map(({ result }) => result), count };
}

test("a replica is matched by its image's digest, whatever the image's name, and replicas of other deployments do not count", () => {
  const other = { replica: "web-2/9-0", image: "sha256:2", digests: [], template };
  expect(judge({ runs: [run, other] })).toEqual({ results: ["ok"], count: 1 });
  expect(judge({ runs: [other] })).toEqual({ results: ["ok"], count: 0 });
});

test.each([
  ["another cluster's", { contract: "0xd" }],
  ["another chain's", { chainId: 2 }],
  ["another member's", { member: "0xb" }],
  ["stale", { nonce: "bb" }],
  ["newer than a proof of fewer replicas", { deployment: { ...deployment, replicas: 2 } }],
  ["newer than a proof that the deployment was removed", { deployment: null }],
  ["about another deployment", { deployment: { ...deployment, name: "web-2" } }],
  ["about another image", { runs: [{ ...run, digests: ["shop/web@sha256:2"] }] }],
  ["about another template", { runs: [{ ...run, template: "5b".repeat(32) }] }],
  ["missing its template", { runs: [{ ...run, template: "" }] }],
  ["not a statement", { runs: null }],
])("evidence fails verification if its attested statement is %s", (_, overrides) => {
  expect(judge(overrides)).toEqual({ results: ["failed"], count: 0 });
});

test.each([
  [
    "names a member twice",
    [
      { member: "0xa", problem: "" },
      { member: "0xa", problem: "" },
    ],
  ],
  ["names no member", []],
])("an evidence response that %s is refused", async (_, members) => {
  const text = async () => JSON.stringify({ desired: {}, members });
  const steps = await verifyDeployment({ text }, "web", {} as VerificationContext);
  expect(steps).toEqual([expect.objectContaining({ result: "failed", step: "answer" })]);
});
