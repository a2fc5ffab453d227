/** In the production shape a quote takes 300 ms, and a host makes one at a time. */
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { createRequester } from "../node/startup/wiring/request.ts";
import { useCluster } from "../support/cluster.ts";
import { tryCli } from "../support/commandLine.ts";

const cluster = useCluster({ production: true });

/** Keeps four requests of each kind open at every member, from the verifiers' own address. */
function startStrangers(): () => Promise<unknown> {
  let isRunning = true;
  const strangers = cluster.nodes.flatMap(({ url }) =>
    Array.from({ length: 8 }, async (_, nth) => {
      const parameter = nth % 2 === 0 ? "nonce" : "sharedNonce";
      while (isRunning)
        await createRequester(url)(
          `GET /attestation?${parameter}=${randomBytes(32).toString("hex")}`,
        );
    }),
  );
  return () => {
    isRunning = false;
    return Promise.all(strangers);
  };
}

test("the members run on the agent of 0.6", async () => {
  const { text } = await createRequester(cluster.nodes[0]?.url ?? "")("GET /attestation");
  expect(text).toContain("gpu-policy-hash");
});

test("eight simultaneous runs of `verify --quorum` pass beside strangers who keep asking", async () => {
  const stop = startStrangers();
  const args = ["--data-dir", cluster.layout.dataDir, "--root", "dev", "--timeout", "60"];
  const runs = await Promise.all(
    Array.from({ length: 8 }, () => tryCli(["verify", "--quorum", ...args])),
  ).finally(stop);
  expect(runs.filter(({ code }) => code !== 0)).toEqual([]);
});
