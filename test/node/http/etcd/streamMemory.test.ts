import { connect } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { fromJson } from "../../../../node/src/http/etcd/json.ts";
import { openStreamMemory, streamBytesMax } from "../../../../node/src/http/etcd/streamMemory.ts";
import { watch } from "../../../../node/src/http/etcd/watch.ts";
import { watchRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";
import { host, start } from "../wire.ts";
import { base64, patience } from "./client.ts";

const create = { create_request: { key: base64("k") } };

/** A member at which the address "a" has taken all memory, but for one more watch. */
async function openFull() {
  const { service } = fixture({ store: loneStore() });

  function openWatch(address: string) {
    const controller = new AbortController();
    onTestFinished(() => controller.abort());
    const call = { service, signal: controller.signal, caller: null, address };
    let response = Promise.withResolvers<string>();
    const end = vi.fn();
    const handler = watch(call, {
      send({ cancel_reason }) {
        response.resolve(cancel_reason);
        return true;
      },
      end,
    });
    /** @returns the reason of a refusal, or nothing */
    function send(request: object): Promise<string> {
      response = Promise.withResolvers();
      handler.receive(fromJson(watchRequest, request));
      return response.promise;
    }
    return { call, send, end, close: () => controller.abort() };
  }

  const oldest = openWatch("a");
  await oldest.send(create);
  openStreamMemory(oldest.call, () => undefined).reserve(streamBytesMax - 2_500);
  return { oldest, openWatch };
}

test("a watch beyond the member's memory is refused, until another is cancelled or its stream ends", async () => {
  const { oldest, openWatch } = await openFull();
  const [first, second] = [openWatch("a"), openWatch("a")];
  const long = { create_request: { key: base64("k".repeat(1_000)) } };
  expect(await first.send(long)).toContain("no memory left for watches");
  expect(await first.send(create)).toBe("");
  expect(await second.send(create)).toContain("no memory left for watches");
  await first.send({ cancel_request: { watch_id: 0 } });
  expect(await second.send(create)).toBe("");
  second.close();
  expect(await first.send(create)).toBe("");
  expect(oldest.end).not.toHaveBeenCalled();
});

test("the address with the most watches loses its oldest stream to another address", async () => {
  const { oldest, openWatch } = await openFull();
  const other = openWatch("b");
  expect([await other.send(create), await other.send(create)]).toEqual(["", ""]);
  expect(String(oldest.end.mock.lastCall)).toContain("no memory left for watches");
});

test("watches that were pipelined behind another end with their connection", async () => {
  const { server } = await start({ store: loneStore() });
  const body = JSON.stringify(create);
  const request = `POST /v3/watch HTTP/1.1\r\nhost: node\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  const socket = connect(server.port, host).resume();
  socket.write(request.repeat(3));
  await expect.poll(() => server.calls.watching().watches, patience).toBe(3);
  socket.destroy();
  await expect.poll(() => server.calls.watching().watches, patience).toBe(0);
});
