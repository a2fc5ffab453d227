import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { succeed } from "../support/commandLine.ts";
import { docker, openProject, type Project } from "./project.ts";

const services = ["node1", "node2", "node3"] as const;
let project: Project;
let value = 0;

beforeAll(async () => {
  project = await openProject();
  await project.compose("up", "--build", "--wait");
});

afterAll(async () => {
  await project.remove();
});

test("a cluster of containers counts at every node", async () => {
  for (const url of project.urls) await increment(url);
});

test("its members are verified from here, though it publishes neither chain nor root", async () => {
  const nowhere = ["--data-dir", join(tmpdir(), "no-cluster-here")];
  const args = ["verify", "--root", "dev", "--json", ...nowhere];
  const verify = (name: string) => succeed(args, { COMPOSE_PROJECT_NAME: name });
  await expect(verify("another")).rejects.toThrow("COMPOSE_PROJECT_NAME");
  const { stdout } = await verify(project.name);
  expect(JSON.parse(stdout)).toMatchObject({ verified: true, passing: 3 });
});

test("it goes on without the leader's container, and heals by `up`", async () => {
  const leader = await leaderOf(project.urls[0] ?? "");
  await docker(["kill", await project.containerOf(services[leader] ?? "")]);

  const survivors = project.urls.filter((_, position) => position !== leader);
  for (const url of survivors) await increment(url);
  expect(survivors).toContain(project.urls[await leaderOf(survivors[0] ?? "")]);

  await project.compose("up", "--wait");
  for (const url of project.urls) await increment(url);
});

test("it resumes its counter after its containers were removed, also from files that root wrote", async () => {
  await project.compose("down");
  const disk = ["--volume", `${project.name}_node1:/data`, "--user", "0", "--network", "none"];
  await docker(["run", "--rm", ...disk, project.image, "chown", "-R", "0:0", "/data"]);
  await project.compose("up", "--wait");
  for (const url of project.urls) await increment(url);
  expect(await project.compose("logs", "set-up")).toContain("found on chain");
});

test("its own containers are not root, cannot write to their image, and hold no tools", async () => {
  const confined = async (service: string, command: string) =>
    (await project.compose("exec", "-T", service, "sh", "-c", command)).trim();
  for (const service of [...services, "simulator", "chain"]) {
    expect(await confined(service, "id -u")).toBe("1000");
    expect(await confined(service, "touch /x 2>/dev/null || echo refused")).toBe("refused");
  }
  expect(await confined("node1", "ls node_modules")).not.toMatch(/^(node|vitest|viem)$/m);
});

test("the image that is measured holds a node, and nothing that stands in for dstack", async () => {
  const list =
    "ls; ls node_modules node_modules/@peculiar; find / -name 'simulator*' -not -path '/proc/*' 2>/dev/null || true";
  const files = (await project.compose("exec", "-T", "node1", "sh", "-c", list)).split("\n");
  expect(files.slice(0, 3)).toEqual(["node", "node_modules", "package.json"]);
  for (const foreign of ["commander", "x509", "reflect-metadata"]) {
    expect(files).not.toContain(foreign);
  }
  expect(files.filter((path) => path.includes("simulator"))).toEqual([]);
});

test("it publishes nothing beyond the loopback", async () => {
  for (const service of ["chain", "simulator", ...services]) {
    const container = await project.containerOf(service);
    const published = await docker([
      "inspect",
      "--format",
      "{{json .NetworkSettings.Ports}}",
      container,
    ]);
    for (const binding of hostBindings(published)) expect(binding.HostIp).toBe("127.0.0.1");
  }
});

test("a node ends by itself on SIGTERM", async () => {
  const container = await project.containerOf("node3");
  await docker(["stop", "--time", "20", container]);
  expect((await docker(["inspect", "--format", "{{.State.ExitCode}}", container])).trim()).toBe(
    "0",
  );
});

/** Each result must be one more than the last, whichever node is called: no call is lost or counted twice. */
async function increment(url: string): Promise<void> {
  const key = `count-${value + 1}`;
  await expect
    .poll(() => incrementOnce(url, key), { timeout: 30_000, interval: 200 })
    .toBe(value + 1);
  value += 1;
}

async function incrementOnce(url: string, key: string): Promise<unknown> {
  const headers = { "idempotency-key": key };
  const answer = await fetch(`${url}/increment`, { method: "POST", headers }).catch(() => null);
  if (answer === null) return null;
  const body = (await answer.json()) as { value?: number };
  return body.value;
}

/** Position of the leader. */
async function leaderOf(url: string): Promise<number> {
  const answer = await fetch(`${url}/status`);
  const status = (await answer.json()) as { leader: { endpoint: string } | null };
  return project.urls.indexOf(status.leader?.endpoint ?? "");
}

type Binding = { readonly HostIp: string };

function hostBindings(ports: string): readonly Binding[] {
  const parsed = JSON.parse(ports) as Record<string, readonly Binding[] | null>;
  return Object.values(parsed).flatMap((bindings) => bindings ?? []);
}
