import { expect, test } from "vitest";
import {
  deploymentName,
  deploymentSpec,
} from "../../../../../node/src/optional/deployments/spec.ts";
import type { Holder } from "../../../../../scripts/optional/deployments/compose/holders.ts";
import {
  chooseName,
  joinNames,
} from "../../../../../scripts/optional/deployments/compose/names.ts";
import type { SpecInput } from "../../../../../scripts/optional/deployments/compose/service.ts";

const blog = { name: "blog", service: "db" };
const service: SpecInput = {
  image: "postgres:17",
  capabilities: ["CHOWN"],
  volumes: [{ name: "data", path: "/data" }],
};
const spec = deploymentSpec.parse({ ...service, image: "postgres:16" });
/** What an earlier release made of the service. */
const released: Holder = { name: "db", project: null, spec, volumes: ["data"] };
const ofShop: Holder = { ...released, project: { name: "shop", service: "db" } };
const unrelated: Holder = { ...released, spec: { ...spec, image: "mysql:9" } };
const undecided = expect.stringMatching(/Pass --adopt .* or --no-adopt to run blog-db/);

function choose(holders: readonly Holder[], prefersServiceName: boolean, adopt?: boolean) {
  const options = { holders, prefersServiceName, adopt };
  const choice = chooseName("db", { ...service, project: blog }, options);
  return "name" in choice ? choice.name : choice.problem;
}

test.each<[string, readonly Holder[], unknown, unknown]>([
  ["nothing else", [], "blog-db", "db"],
  ["another project's db", [ofShop], "blog-db", "blog-db"],
  ["the volumes of another project's db", [{ ...ofShop, spec: null }], "blog-db", "blog-db"],
  ["its own deployment", [{ ...released, project: blog }], "db", "db"],
  [
    "its own volumes",
    [{ name: "blog-db", project: blog, spec: null, volumes: [] }],
    "blog-db",
    "blog-db",
  ],
  ["an earlier release's deployment of it", [released], undecided, "db"],
  ["an unrelated db with data", [unrelated], "blog-db", undecided],
  [
    "a db with data from `run IMAGE`",
    [{ ...released, spec: { ...spec, capabilities: [] } }],
    "blog-db",
    undecided,
  ],
])(
  "the service db of blog gets its name, from YAML and from JSON, beside %s",
  (_, holders, fromYaml, fromJson) => {
    expect([choose(holders, false), choose(holders, true)]).toEqual([fromYaml, fromJson]);
  },
);

test("--adopt and --no-adopt decide about a deployment without a project, and never about another project's", () => {
  expect(choose([unrelated], false, true)).toBe("db");
  expect(choose([released], true, false)).toBe("blog-db");
  expect(choose([ofShop], true, true)).toBe("blog-db");
});

test("a name that somebody else has is refused", () => {
  expect(choose([{ ...released, name: "blog-db" }], false)).toContain(
    "blog-db belongs to no project",
  );
  expect(chooseName("db", service, { holders: [ofShop], prefersServiceName: true })).toEqual({
    problem: expect.stringContaining("db belongs to the service db of shop"),
  });
});

test("every Compose name leads to a valid name, and long ones stay distinct", () => {
  expect(joinNames({ name: "01_demo", service: "Web.App" })).toBe("p01-demo-web-app");
  const names = ["a", "b", "c_"].map((end) => joinNames({ name: "x".repeat(40), service: end }));
  expect(new Set(names.map((name) => deploymentName.parse(name))).size).toBe(3);
});
