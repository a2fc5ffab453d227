/** A replica with a login is a workload whose name is bound to the code that it runs. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { runInProcess } from "../../../support/inProcess.ts";
import { docker } from "../../project.ts";
import {
  buildImage,
  listContainers,
  type Members,
  openMembers,
  patience,
  unique,
} from "./members.ts";

let members: Members;
let image: string;
const name = unique("login");

beforeAll(async () => {
  // The label must not make a container that workload.
  const dockerfile = `FROM debian:bookworm-slim
    LABEL dstack-cluster.workload=members/app
    CMD ["sleep", "infinity"]`;
  [members, image] = await Promise.all([openMembers(), buildImage(dockerfile)]);
});

afterAll(async () => {
  await members?.remove();
  if (image) await docker(["image", "rm", "--force", image]);
});

/** The route that tells a caller who it is. */
const askWho = String.raw`use IO::Socket::UNIX;
my $socket = IO::Socket::UNIX->new(Peer => $ENV{ETCD_ENDPOINT} =~ s{^unix://}{}r) or print "no socket" and exit;
print $socket "POST /admission HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}";
print <$socket>;`;

async function callAsReplica(): Promise<string> {
  const [id = ""] = await listContainers(name);
  return docker(["exec", id, "perl", "-e", askWho]);
}

async function run(...options: readonly string[]) {
  const cluster = ["--data-dir", members.dataDir];
  const { stdout } = await runInProcess(["run", image, "--name", name, ...options, ...cluster]);
  await members.untilHealthy(name, 1);
  return /^workload: (.*)$/m.exec(stdout)?.[1];
}

test("a replica is its workload across a restart of its member, and other code is another one", async () => {
  const workload = await run("--login");
  expect(await callAsReplica()).toContain(`"user":"${workload}"`);

  const { cluster } = members;
  const { endpoint } = (await members.show(name)).replicas[0] ?? {};
  const position = cluster.nodes.findIndex(({ url }) => url === endpoint);
  await cluster.kill(position, "SIGKILL");
  await cluster.restart(position);
  await expect.poll(callAsReplica, patience).toContain(`"user":"${workload}"`);

  const other = await run("--env", "A=1");
  expect(other).not.toBe(workload);
  expect(await callAsReplica()).toContain(`"user":"${other}"`);

  expect(await run("--no-login")).toBeUndefined();
  const [id = ""] = await listContainers(name);
  expect((await docker(["exec", id, "ls", "/run/dstack-cluster"])).trim()).toBe("member.sock");
});
