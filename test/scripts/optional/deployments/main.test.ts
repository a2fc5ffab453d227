/** How `deployment` reports a member's refusal. */
import { expect, test } from "vitest";
import { describeError } from "../../../../scripts/lib/failure.ts";
import { main as runDeployment } from "../../../../scripts/optional/deployments/main.ts";
import { serveHttp } from "../../../support/servers.ts";

const contract = `0x${"11".repeat(20)}`;

test("a member's refusal cannot forge a line of output", async () => {
  const problem = { status: 403, code: "no", title: "no", detail: "a\nDone.", outcome: "definite" };
  const member = await serveHttp(({ url }, response) => {
    if (url === "/status") response.end(JSON.stringify({ chain: { id: 1, contract } }));
    else
      response
        .writeHead(403, { "content-type": "application/problem+json" })
        .end(JSON.stringify(problem));
  });
  expect(await runDeployment(["list", "--url", member]).catch(describeError)).toBe("a\n    Done.");
});
