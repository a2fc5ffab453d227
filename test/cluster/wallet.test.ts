/** A service's wallet on a real cluster, as its operator sees it. */
import { resolve } from "node:path";
import { expect, test } from "vitest";
import { checkEffects } from "../../scripts/doctor/effects.ts";
import { main as runEffects } from "../../scripts/store/effects.ts";
import { getJson } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

const patience = { timeout: patienceMs };
const SERVICES = resolve("test/support/services/spender.ts");
const cluster = useCluster({
  adaptNode: (_number, command) => ({ ...command, env: { ...command.env, SERVICES } }),
});

test("an unaffordable payment shows at every member and in doctor, until root gives it up", async () => {
  const [url = "", ...otherUrls] = cluster.nodes.map((node) => node.url);
  const body = JSON.stringify({ to: `0x${"ab".repeat(20)}`, value: "7" });
  const id = String(await (await fetch(`${url}/spend`, { method: "POST", body })).json());
  for (const member of [url, ...otherUrls]) {
    const list = async () => (await runEffects(["--url", member])).text;
    await expect.poll(list, patience).toMatch(new RegExp(`^spender +pay +${id} .* add funds`, "m"));
    expect(await list()).toMatch(/^spender +0x[0-9a-f]{40} +0 ETH$/m);
  }
  const members = cluster.nodes.map(({ name, url: endpoint }) => ({ name, member: { endpoint } }));
  const diagnose = () => checkEffects(members, patienceMs);
  await expect
    .poll(diagnose, patience)
    .toMatchObject([{ check: "spender: effect pay", found: expect.stringContaining("add funds") }]);

  await runEffects(["--url", url, "--give-up", id]);
  // The pause between two attempts grows to a minute.
  await expect
    .poll(() => getJson(`${url}/spend`), { timeout: patienceMs + 60_000 })
    .toEqual({ [id]: "given up" });
  await expect.poll(diagnose, patience).toMatchObject([{ result: "well" }]);
});
