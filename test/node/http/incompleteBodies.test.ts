import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { host, start } from "./wire.ts";

test("incomplete bodies beyond 64 MiB are refused with 429, and other requests are served", async () => {
  const { server } = await start({});
  const part = Buffer.alloc(1_400_000, " ");
  const responses = Array.from({ length: 50 }, () => {
    const socket = connect(server.port, host).on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    socket.write("POST /increment HTTP/1.1\r\nhost: node\r\ncontent-length: 1500000\r\n\r\n");
    socket.write(part);
    return once(socket, "data");
  });
  expect(String(await Promise.race(responses))).toMatch(/^HTTP\/1.1 429 .*fill their memory/s);
  const response = await fetch(`http://${host}:${server.port}/increment`, { method: "POST" });
  expect(response.status).toBe(200);
});
