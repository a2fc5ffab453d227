/** Calls to a cluster's services tell a wrong URL from a member that is unavailable for a moment. */
import { expect, test } from "vitest";
import { DoNotRetryError } from "../../../node/client/errors.ts";
import { openClient, transferBytes } from "../../../scripts/clusterAccess/client.ts";
import { fetchDomain } from "../../../scripts/clusterAccess/identify.ts";
import { openMembers } from "../../../scripts/clusterAccess/members.ts";
import { describeError } from "../../../scripts/lib/failure.ts";
import { serveHttp } from "../../support/servers.ts";

const [contract, otherContract] = [`0x${"11".repeat(20)}`, `0x${"22".repeat(20)}`];
const refused = "http://127.0.0.1:1";

function startMember(): Promise<string> {
  return serveHttp(({ url }, response) => {
    response.end(JSON.stringify(url === "/status" ? { chain: { id: 1, contract } } : "served"));
  });
}

function listDeployments(members: readonly string[]): Promise<unknown> {
  return openClient(members, undefined).service().call("GET /api/v1/deployments");
}

function download(members: readonly string[]): Promise<Uint8Array> {
  return transferBytes({ failover: openMembers(members) }, "GET", "/ipfs/any", {});
}

test.each(["{}", "<html></html>"])(
  "a server that returns 200 with %s is reported, or skipped",
  async (body) => {
    const wrong = await serveHttp((_request, response) => response.end(body));
    const problem = `${wrong} is not a member of a cluster`;
    await expect(listDeployments([wrong])).rejects.toThrow(problem);
    await expect(download([wrong])).rejects.toThrow(problem);
    await expect(fetchDomain([wrong], null)).rejects.toThrow(problem);

    const members = [wrong, await startMember()];
    expect(await listDeployments(members)).toBe("served");
    expect(Buffer.from(await download(members)).toString()).toBe('"served"');
    expect(await fetchDomain(members, null)).toEqual({ chainId: 1, contract });
  },
);

test("a download goes on at a discovered member if the only given one is cut off", async () => {
  const other = await startMember();
  const given = await serveHttp(({ url }, response) => {
    if (url === "/members") response.end(JSON.stringify([{ endpoint: other, role: "leader" }]));
    else response.writeHead(503).end("{}");
  });
  const failover = openMembers([given], { discovers: true });
  const bytes = await transferBytes({ failover }, "GET", "/ipfs/any", {});
  expect(Buffer.from(bytes).toString()).toBe('"served"');
});

test("a refusal with 404 does not wait for a member that is down", async () => {
  let requests = 0;
  const member = await serveHttp((_request, response) => {
    requests += 1;
    const problem = { status: 404, code: "job.unknown", title: "Unknown", outcome: "definite" };
    response.writeHead(404, { "content-type": "application/problem+json" });
    response.end(JSON.stringify(problem));
  });
  const failover = openMembers([refused, member]);
  await expect(transferBytes({ failover }, "GET", "/api/v1/jobs/c9", {})).rejects.toThrow(
    "job.unknown",
  );
  expect(requests).toBe(1);
});

test("a transfer keeps the path of a member's URL", async () => {
  const proxy = await serveHttp(({ url }, response) =>
    response.end(url === "/cluster/status" ? JSON.stringify({ chain: { id: 1, contract } }) : url),
  );
  expect(Buffer.from(await download([`${proxy}/cluster`])).toString()).toBe("/cluster/ipfs/any");
});

test("a refused connection is not retried if no member has responded yet", async () => {
  await expect(listDeployments([refused])).rejects.toMatchObject({
    cause: expect.any(DoNotRetryError),
  });
});

test("a member of another cluster is not reported as unavailable", async () => {
  const member = await startMember();
  await expect(fetchDomain([refused, member], otherContract)).rejects.toMatchObject({
    message: `${member} belongs to the cluster of the contract ${contract}, expected ${otherContract}; check --contract and the URL`,
  });
});

test("a member that refuses the request for its status is reported with its reason", async () => {
  const detail = "this port uses TLS: expected an https URL";
  const member = await serveHttp((_request, response) =>
    response.writeHead(400).end(JSON.stringify({ detail })),
  );
  await expect(fetchDomain([member], null)).rejects.toThrow(detail);
});

test("a server that is not a member is named once", async () => {
  const wrong = await serveHttp((_request, response) => response.end("{}"));
  await expect(listDeployments([wrong])).rejects.toThrow(`can be called: ${wrong} is not a member`);
});

test("a member's refusal cannot forge a line of output", async () => {
  const problem = { status: 403, code: "no", title: "no", detail: "a\nDone.", outcome: "definite" };
  const member = await serveHttp(({ url }, response) => {
    if (url === "/status") response.end(JSON.stringify({ chain: { id: 1, contract } }));
    else
      response
        .writeHead(403, { "content-type": "application/problem+json" })
        .end(JSON.stringify(problem));
  });
  expect(await listDeployments([member]).catch(describeError)).toBe("no: a\n    Done.");
});
