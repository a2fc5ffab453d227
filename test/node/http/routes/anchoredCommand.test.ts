/** Anchored commands at a member whose leader and anchors are stubs. */
import { expect, test, vi } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { service } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import type { CommandResult } from "../../../../node/src/runtime/api/storeAccess.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { EtcdError } from "../../../../node/src/stateMachine/etcd/errors.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";

const desk = service("desk", {}).command("POST /draw", { open: true, anchored: 2 }, () => null);
const ranIn = (number: number) => ({ index: 9, term: term(number), result: '200"ticket"' });

/** The call is sent in term 3. */
function startMember(execute: () => Promise<CommandResult>) {
  const confirm = vi.fn(async () => undefined);
  const beforeWrite = vi.fn(() => ({ term: 3 }));
  const admitAnchoredCall = vi.fn(async () => ({ beforeWrite, confirm }));
  const options = fixture({
    admitAnchoredCall,
    store: {
      ...loneStore(),
      async executeRequest(_request, _signal, bind) {
        bind?.();
        return await execute();
      },
    },
  });
  const aliases = [{ route: "POST /old-draw", to: "POST /draw" }];
  const app = createApp({ ...options, services: [desk], aliases });
  const post = async (path = "/draw") => (await app.request(path, { method: "POST" })).json();
  return { app, post, confirm, beforeWrite, admitAnchoredCall, counted: options.counted };
}

const unconfirmed = { status: 504, code: "anchor.unconfirmed", outcome: "indefinite" };

test("an alias of an anchored command waits too, on the service's budget", async () => {
  const { post, confirm, admitAnchoredCall, counted } = startMember(async () => ranIn(3));
  expect(await post("/old-draw")).toBe("ticket");
  expect(admitAnchoredCall.mock.calls).toEqual([
    [{ app: "services/desk", recoveriesMax: 2, needsRecentRead: true }],
  ]);
  confirm.mockRejectedValue(new EtcdError("anchorUnconfirmed"));
  expect(await post("/old-draw")).toMatchObject(unconfirmed);
  expect(counted.filter((line) => line.startsWith("anchored"))).toEqual([
    "anchored_calls_total confirmed",
    "anchored_calls_total unconfirmed",
  ]);
});

test("a queued command that a later leader has run gives no result", async () => {
  const { post, confirm } = startMember(async () => ranIn(4));
  const problem = await post();
  expect(problem).toMatchObject(unconfirmed);
  expect(JSON.stringify(problem)).not.toContain("ticket");
  expect(confirm).not.toHaveBeenCalled();
});

test("a command is sent again only if it has certainly not run, and only in the same log", async () => {
  const noLeader = new CallError({ code: "leader.unknown" }, "no leader");
  const execute = vi.fn(async () => ranIn(3));
  const { post, beforeWrite } = startMember(execute);
  execute.mockRejectedValueOnce(noLeader);
  expect(await post()).toBe("ticket");
  execute.mockRejectedValueOnce(new CallError({ code: "leader.lost" }, "lost"));
  expect(await post()).toMatchObject(unconfirmed);
  execute.mockImplementationOnce(() => {
    beforeWrite.mockImplementation(() => {
      throw new EtcdError("anchorUnavailable");
    });
    return Promise.reject(noLeader);
  });
  expect(await post()).toMatchObject(unconfirmed);
  expect(execute).toHaveBeenCalledTimes(4);
});

test("OpenAPI says that the result waits, and offers no idempotency key", async () => {
  const { app } = startMember(async () => ranIn(3));
  const { paths } = (await (await app.request("/openapi.json")).json()) as {
    paths: Record<string, unknown>;
  };
  expect(JSON.stringify(paths["/draw"])).toContain("once an anchor covers it");
  expect(JSON.stringify(paths["/draw"])).not.toContain("Idempotency-Key");
});
