import { expect, test } from "vitest";
import {
  checkDeployment,
  describeAvailability,
} from "../../../../../scripts/lab/chaos/judge/deploymentHistory.ts";
import { judge } from "../../../../../scripts/lab/chaos/judge/judge.ts";
import { validEvidence } from "./history.ts";

const requests = [true, true, false, true].map((answered, atNs) => ({ atNs, answered }));
const deployment = {
  desiredReplicas: 2,
  running: 2,
  leftoverContainers: [],
  unacceptedRequests: [],
  requests,
};

test("an extra replica, a missing replica and leftover containers are violations", () => {
  expect(checkDeployment(deployment)).toEqual({ violations: [], unknown: [] });
  const broken = { ...deployment, running: 3, leftoverContainers: ["shop/1-0 abc"] };
  expect(judge({ ...validEvidence, deployment: broken }).findings.map(({ text }) => text)).toEqual([
    "3 replicas were running at the end, expected 2",
    "shop/1-0 abc was left behind",
  ]);
  expect(checkDeployment({ ...deployment, running: 1 }).violations).toHaveLength(1);
});

test("a deployment or removal that no member accepted is reported as unknown", () => {
  const unasked = ["deployment", "removal"] as const;
  expect(
    checkDeployment({
      ...deployment,
      running: 0,
      leftoverContainers: ["shop/1-0"],
      unacceptedRequests: unasked,
    }),
  ).toEqual({
    violations: [],
    unknown: ["no member accepted the deployment", "no member accepted the removal"],
  });
});

test("a deployment's availability is the share of requests that some replica responded to", () => {
  expect(describeAvailability(deployment)).toBe(
    "the deployment responded to 3 of 4 requests (75.00 %)",
  );
});
