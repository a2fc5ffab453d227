/** A benchmark while members fail: it still ends, and leaves nothing behind. */
import { expect, test } from "vitest";
import { getJson } from "../../support/clients.ts";
import { leaderPosition, useCluster } from "../../support/cluster.ts";

type BenchmarkStatus = {
  readonly running: { readonly id: string } | null;
  readonly last: { readonly id: string; readonly writes: { readonly count: number } } | null;
};

const patience = { timeout: 60_000 };
const cluster = useCluster();

const url = (position: number) => cluster.nodes[position]?.url ?? "";
const fetchBenchmark = (position: number) =>
  getJson<BenchmarkStatus>(`${url(position)}/api/v1/benchmark`);

async function startBenchmark(position: number): Promise<string> {
  const response = await fetch(`${url(position)}/api/v1/benchmark/start`, { method: "POST" });
  expect(response.status).toBe(200);
  const { id } = (await response.json()) as { readonly id: string };
  await expect.poll(() => countKeys(position), patience).toBeGreaterThan(0);
  return id;
}

async function countKeys(position: number): Promise<number> {
  const [from, to] = ["/", "0"].map((end) => btoa(`dstack-cluster/benchmark/keys${end}`));
  const body = JSON.stringify({ key: from, range_end: to, count_only: true });
  const response = await fetch(`${url(position)}/v3/kv/range`, { method: "POST", body });
  return Number(((await response.json()) as { readonly count?: string }).count ?? 0);
}

test("a benchmark survives a leader failure, and ends even if the member that runs it is lost", async () => {
  const leading = await leaderPosition(cluster);
  const [one, other] = [0, 1, 2].filter((position) => position !== leading) as [number, number];
  const firstId = await startBenchmark(one);
  await cluster.kill(leading, "SIGKILL");
  await expect
    .poll(() => fetchBenchmark(one), patience)
    .toMatchObject({
      running: null,
      last: { id: firstId },
    });
  expect(await countKeys(one)).toBe(0);
  await cluster.restart(leading);
  await cluster.waitUntilServing(60_000);

  await startBenchmark(one);
  await cluster.kill(one, "SIGKILL");
  await expect
    .poll(() => fetchBenchmark(other), patience)
    .toMatchObject({
      running: null,
      last: { id: firstId },
    });
  expect(await countKeys(other)).toBe(0);
});
