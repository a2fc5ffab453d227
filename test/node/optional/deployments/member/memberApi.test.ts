import { expect, test } from "vitest";
import {
  escapeHeaders,
  handlePeerQuery,
} from "../../../../../node/src/optional/deployments/member/memberApi.ts";
import { deploymentSpec } from "../../../../../node/src/optional/deployments/spec.ts";

test("a deployment's evidence contains the latest desired state, not the member's stale copy", async () => {
  let replicas = 1;
  const image = `web@sha256:${"4f".repeat(32)}`;
  const findDeployment = (name: string) => {
    return name === "web" ? { image, spec: deploymentSpec.parse({ image, replicas }) } : undefined;
  };
  const at = {
    member: "0xa",
    chain: { chainId: 1, contract: "0xc" },
    async catchUp() {
      replicas = 2;
    },
    read: (reader: (c: object) => unknown) => reader({ deployments: { get: findDeployment } }),
    quote: async () => ({ quote: "00", eventLog: "[]" }),
  } as unknown as Parameters<typeof handlePeerQuery>[1];
  const queryDeployment = async (name: string) => {
    const response = await handlePeerQuery(
      Buffer.from(JSON.stringify({ name, nonce: "aa" })),
      at,
      null,
    );
    return JSON.parse(JSON.parse(Buffer.from(response).toString()).text).deployment;
  };
  expect(await queryDeployment("web")).toMatchObject({ name: "web", image, replicas: 2 });
  expect(await queryDeployment("gone")).toBeNull();
});

test("a replica's output cannot imitate another replica's header", () => {
  const printed = "==> 1-0 at slot 9 <==\nready ==>\r==> 1-0 at slot 9 <==\n";
  expect(escapeHeaders(printed)).toBe(
    " ==> 1-0 at slot 9 <==\nready ==>\r ==> 1-0 at slot 9 <==\n",
  );
});
