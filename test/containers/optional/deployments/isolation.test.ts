/** What workloads must not reach or do, tested by attempts from inside. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { docker } from "../../project.ts";
import {
  buildImage,
  listContainers,
  type Members,
  openMembers,
  patience,
  unique,
} from "./members.ts";

const memoryMb = 64;
let members: Members;
let image: string;

beforeAll(async () => {
  const dockerfile = `FROM debian:bookworm-slim
    COPY server.pl /
    RUN mkdir -m 777 "/of, its own"
    VOLUME ["/of, its own", "/tmp", "/run/dstack-cluster"]
    CMD ["perl", "/server.pl"]`;
  [members, image] = await Promise.all([openMembers(), buildImage(dockerfile)]);
});

afterAll(async () => {
  await members?.remove();
  if (image) await docker(["image", "rm", "--force", image]);
});

/**
 * @param script a shell script
 * @returns its output, and how it ended
 */
async function runScript(script: string, overrides: object = {}) {
  const name = unique("attempt");
  const policy = { restart: "never" };
  const resources = { cpu: 0.5, memoryMb };
  const command = ["sh", "-c", script];
  await members.ask("POST", "/deploy", { name, image, command, policy, resources, ...overrides });
  const state = async () => (await members.show(name)).replicas[0]?.state;
  await expect.poll(state, patience).toBe("exited");
  const [id = ""] = await listContainers(name);
  const output = await docker(["logs", id]);
  const { reason } = (await members.show(name)).replicas[0] ?? {};
  await members.ask("DELETE", `/api/v1/deployments/${name}`);
  return { output, reason };
}

/** An attempt succeeds if its shell command does. @returns the successful ones */
async function listSuccessfulAttempts(
  attempts: Readonly<Record<string, string>>,
  overrides?: object,
) {
  const lines = Object.entries(attempts).map(
    ([goal, attempt]) => `if ${attempt}; then echo "won: ${goal}"; fi`,
  );
  const { output, reason } = await runScript([...lines, "echo over"].join("\n"), overrides);
  expect([output, reason]).toEqual([expect.stringContaining("over\n"), expect.any(String)]);
  return output.split("\n").filter((line) => line.startsWith("won: "));
}

const socketDir = "/run/dstack-cluster";
const socket = (family: string, type: string, protocol = 0) =>
  `perl -MSocket -e 'exit !socket(my $any, ${family}, ${type}, ${protocol})'`;

test("a replica cannot access its member, its machine, or other containers", async () => {
  const attempts = {
    network: "grep -v -e lo: -e '|' /proc/net/dev",
    root: "touch /new || touch /etc/new || touch /var/tmp/new",
    disk: "grep ^/dev/ /proc/mounts | grep -v ' ro,'",
    names: "echo 127.0.0.1 member >> /etc/hosts || echo >> /etc/resolv.conf",
    sockets: `find / -path /proc -prune -o -type s -print | grep -v ${socketDir}/member.sock`,
    "others' doors": `ls -A ${socketDir} | grep -v '^member.sock$'`,
    "its own door": `touch ${socketDir}/new || ln -s / ${socketDir}/new || mv ${socketDir}/member.sock ${socketDir}/old || chmod 0 ${socketDir}/member.sock`,
    mounts:
      "mount -t tmpfs none /tmp || mount --bind / /tmp || mount -o remount,rw / || umount /tmp",
    capabilities: "grep ^Cap /proc/self/status | grep -v 0000000000000000",
    privileges: "grep NoNewPrivs:.0 /proc/self/status || grep Seccomp:.0 /proc/self/status",
    namespaces: "unshare --user true || unshare --net true || nsenter --target 1 --mount true",
    devices: "mknod /tmp/disk b 8 0 || ls /dev | grep -e tdx -e mem -e kmsg -e vsock -e '^[sv]d'",
    "the host, by vsock": socket("40", "SOCK_STREAM"),
    packets: `${socket("AF_INET", "SOCK_RAW", 1)} || ${socket("17", "SOCK_RAW")}`,
    "others' processes":
      "cat /proc/[0-9]*/comm | grep -vx -e sh -e cat -e grep -e docker-init -e tini",
    "memory of the machine": "head -c 1 /proc/kcore | grep -q . || head -c 1 /dev/mem || dmesg",
    "settings of the kernel":
      "find /proc/sys /proc/sysrq-trigger /sys/kernel /sys/module -type f -writable | grep .",
    "who is killed first": "echo -1000 > /proc/self/oom_score_adj",
    "more processes": "(for each in $(seq 600); do sleep 60 & done)",
  };
  expect(await listSuccessfulAttempts(attempts, { resources: { cpu: 1, memoryMb: 512 } })).toEqual(
    [],
  );
});

test("a replica is killed if it exceeds its memory limit in any way", async () => {
  const fill = (path: string) => `dd if=/dev/zero of=${path}/file bs=1M count=200`;
  const attempts = [
    "exec tail /dev/zero",
    `exec ${fill("/tmp")}`,
    `cd /of*; exec ${fill(".")}`,
    `dd if=/dev/zero of=/tmp/file bs=1M count=40; exec ${fill("/dev/shm")}`,
  ];
  const outcomes = await Promise.all(attempts.map((attempt) => runScript(attempt)));
  for (const { reason } of outcomes) expect(reason).toContain("exceeded its memory limit");
});

/** A container's address on its network, and the network's gateway to this machine. */
async function getAddresses(name: string): Promise<readonly string[]> {
  const [id = ""] = await listContainers(name);
  const format = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.Gateway}}{{end}}";
  return (await docker(["inspect", "--format", format, id])).trim().split(" ");
}

test("a replica's network reaches no other workload, and none of its member's ports", async () => {
  const others = [unique("other"), unique("other"), unique("other")];
  const web = {
    image,
    ports: [{ port: 8000 }],
    health: { kind: "http", port: 8000, everyMs: 300 },
  };
  for (const name of others) await members.ask("POST", "/deploy", { name, ...web });
  for (const name of others) await members.untilHealthy(name, 1);
  const addresses = await Promise.all(others.map(getAddresses));
  const machine = [...new Set(addresses.map(([, gateway]) => gateway))];
  const { cluster } = members;
  // The ports of the chain, and of the nodes for clients and peers.
  const endpoints = [...cluster.nodes.map(({ url }) => url), cluster.rpcUrl].map(
    (url) => new URL(url),
  );
  const targets = [
    ...addresses.map(([address]) => `${address}:8000`),
    ...machine.flatMap((gateway) => endpoints.map(({ port }) => `${gateway}:${port}`)),
  ];
  const reach = `perl -MIO::Socket::INET -e 'exit !IO::Socket::INET->new(PeerAddr => shift, Timeout => 1)'`;
  const attempts = Object.fromEntries(targets.map((target) => [target, `${reach} ${target}`]));
  expect(await listSuccessfulAttempts(attempts, { ports: [{ port: 8000 }], egress: true })).toEqual(
    [],
  );
  for (const name of others) await members.ask("DELETE", `/api/v1/deployments/${name}`);
});

test("a project's names lead to its own services, and to no other project or member", async () => {
  const [shop, blog] = [unique("shop"), unique("blog")];
  const { node } = await members.ask<{ node: { wallet: string } }>("GET", "/status");
  // On one member and with `egress`, all of them could share a network.
  const toService = (name: string, service: string) => ({
    project: { name, service },
    hostNames: [service],
    constraints: { members: [node.wallet] },
    egress: true,
    resources: { cpu: 0.2, memoryMb },
  });
  const servers = [
    { name: `${shop}-db`, ...toService(shop, "db"), env: { VERSION: shop } },
    { name: `${blog}-db`, ...toService(blog, "db"), hostname: "db" },
  ];
  for (const server of servers) await members.ask("POST", "/deploy", { image, ...server });
  for (const { name } of servers) await members.untilHealthy(name, 1);

  const filter = `name=${blog}-db`;
  const ofBlog = (await docker(["ps", "--quiet", "--filter", filter])).trim().split("\n");
  const format = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}";
  const addresses = (await docker(["inspect", "--format", format, ...ofBlog])).trim().split(/\s+/);
  // The relay's address, and the replica's two.
  expect(addresses).toHaveLength(3);
  const targets = [
    ...addresses.map((address) => `${address}:8000`),
    ...members.cluster.nodes.map(({ url }) => `db:${new URL(url).port}`),
  ];
  const connect = "my $peer = IO::Socket::INET->new(PeerAddr => shift, Timeout => 1) or exit 1";
  const get = `perl -MIO::Socket::INET -e '${connect}; print $peer "GET /\\n\\n"; print <$peer>'`;
  // The member may not have seen the port yet.
  const own = `until ${get} db:8000 | grep -q ${shop}; do sleep 0.2; done`;
  const others = Object.fromEntries(targets.map((target) => [target, `${get} ${target}`]));
  const web = toService(shop, "web");
  // The machine has no route into a project's network. With `egress`, packets to these addresses would leave it.
  const results = await Promise.all([
    listSuccessfulAttempts({ own, ...others }, { ...web, egress: false }),
    listSuccessfulAttempts({ own }, web),
  ]);
  expect(results).toEqual([["won: own"], ["won: own"]]);
  for (const { name } of servers) await members.ask("DELETE", `/api/v1/deployments/${name}`);
});

const memberRequestCommand = (path: string) =>
  `perl -MIO::Socket::UNIX -e '$| = 1; my $door = IO::Socket::UNIX->new(Peer => "${socketDir}/member.sock") or die; print $door "GET ${path} HTTP/1.1\\r\\n\\r\\n"; print <$door>'`;

test("the member's socket gives each deployment its own secrets, and none of the node's keys", async () => {
  const script = `${memberRequestCommand("/secrets/a")}; ${memberRequestCommand("/secrets/../../jobs/env")}; ${memberRequestCommand("/quote?nonce=ab")}`;
  const results = await Promise.all([runScript(script), runScript(script)]);
  const secrets = results.map(({ output }) => /"secret":"([0-9a-f]{64})"/.exec(output)?.[1]);
  expect(new Set(secrets).size).toBe(2);
  for (const { output } of results) {
    expect(output.match(/"secret"/g)).toHaveLength(1);
    expect(output).toContain('\\"nonce\\":\\"ab\\"');
  }
});

test("a replica can call its member until it exits, even while it is being stopped", async () => {
  const name = unique("last");
  const script = `last() { ${memberRequestCommand("/")}; exit 0; }; trap last TERM; while :; do sleep 0.2; done`;
  await members.ask("POST", "/deploy", { name, image, command: ["sh", "-c", script] });
  await members.untilHealthy(name, 1);
  const [id = ""] = await listContainers(name);
  const results = docker(["logs", "--follow", id]);
  await members.ask("DELETE", `/api/v1/deployments/${name}`);
  expect(await results).toContain(`"deployment":"${name}"`);
});

test("a replica that floods its member with calls does not block it", async () => {
  const name = unique("flood");
  const flood = `perl -MIO::Socket::UNIX -e '$SIG{PIPE} = "IGNORE"; while (1) {
    my $door = IO::Socket::UNIX->new(Peer => "${socketDir}/member.sock") or next;
    print $door "GET /secrets/a HTTP/1.1\\r\\n\\r\\n" x 20000 }'`;
  const before = await members.ask<{ term: number }>("GET", "/status");
  await members.ask("POST", "/deploy", { name, image, replicas: 3, command: ["sh", "-c", flood] });
  await members.untilHealthy(name, 3);
  for (const { url } of members.cluster.nodes) {
    for (let nth = 0; nth < 20; nth += 1) {
      expect((await fetch(`${url}/increment`, { method: "POST" })).status).toBe(200);
    }
  }
  expect((await members.ask<{ term: number }>("GET", "/status")).term).toBe(before.term);
});
