import { expect, test } from "vitest";
import {
  formatDeployment,
  formatDeploymentList,
} from "../../../../scripts/optional/deployments/show.ts";
import type { DeploymentView } from "../../../../scripts/optional/deployments/wait.ts";

const names = new Map([["0xa", "node2"]]);
const own = { id: "9-0", slot: 1, member: "0xa", exitCode: null, restarts: 0, urls: [] };
const healthy = { ...own, generation: 7, state: "healthy", reason: null };
const old = { ...healthy, generation: 3 };
const done = { ...healthy, state: "exited", exitCode: 0 };

test.each([
  ["3 of 3", [healthy, healthy, healthy]],
  ["0 of 3 new, 3 old", [old, old, old, { ...healthy, state: "unhealthy" }]],
  ["2 of 3 new, 1 old", [healthy, healthy, old]],
  ["0 of 3, 1 done, 1 failed", [done, { ...done, exitCode: 1 }]],
])('the health summary reads "%s"', (expected, replicas) => {
  const spec = { replicas: 3, image: "web:3", command: [], policy: { restart: "never" } };
  const fields = { name: "web", generation: 7, image: "web:3", waiting: null, urls: [] };
  const view = { ...fields, spec, replicas } as unknown as DeploymentView;
  expect(formatDeploymentList([view])).toContain(`web   ${expected}  `);
  expect(formatDeployment(view, names)).toContain(`healthy: ${expected}\n`);
});

test("a healthy replica's warning is shown beside its URLs", () => {
  const replicas = [{ ...healthy, urls: [{ url: "http://a:80" }], reason: "/app is hidden" }];
  const view = { name: "web", image: "web:3", waiting: null, replicas, spec: { command: [] } };
  expect(formatDeployment(view as unknown as DeploymentView, names)).toContain(
    "http://a:80 /app is hidden",
  );
});

test("an exited replica shows its exit code, and whether it is done", () => {
  const spec = { replicas: 2, image: "web:3", command: [], policy: { restart: "never" } };
  const replicas = [done, { ...done, member: "0xb", exitCode: 3 }];
  const fields = { name: "web", generation: 7, image: "web:3", waiting: null, urls: [] };
  const text = formatDeployment({ ...fields, spec, replicas } as unknown as DeploymentView, names);
  expect(text).toContain("9-0      node2   done, exit code 0    0\n");
  expect(text).toMatch(/9-0 {6}0xb {5}exited, exit code 3 {2}0$/);
});

test.each([
  [{ entrypoint: ["anvil"], command: ["--host", "a b"] }, "runs: anvil --host 'a b'"],
  [{ command: ["anvil"] }, "runs: the image's entrypoint, if it has one, with anvil"],
])("a replica's command is shown: %j", (spec, line) => {
  const view = { name: "web", image: "web:3", waiting: null, replicas: [], spec };
  expect(formatDeployment(view as unknown as DeploymentView, names)).toContain(line);
});

test("a deployment's fronts (load balancers), dependencies and volumes are shown", () => {
  const volumes = [{ name: "data", path: "/data" }];
  const spec = { command: [], front: [{ at: 9_000, port: 80 }], uses: ["api"], volumes };
  const view = { name: "web", image: "web:3", waiting: null, replicas: [], spec };
  expect(
    formatDeployment(view as unknown as DeploymentView, names)
      .split("\n")
      .slice(3),
  ).toEqual([
    "front: port 9000 of every member forwards to port 80",
    "uses: the fronts of api, at api.cluster",
    "volume: data at /data, limited only by its member's disk",
  ]);
});
