/** The failures of Canteen's protocol. The cluster test of the earlier systems has the requests that succeed. */
import { expect, test, vi } from "vitest";
import { frame, sendToExample } from "../../../support/optional/canteenClient.ts";

test.each([
  [frame("{"), "the request is invalid"],
  [frame('{"action": "restart"}'), "action: "],
  [frame('{"action": "deploy", "image": "nginx", "replicas": 1.5}'), "replicas: "],
  [frame('{"action": "undeploy", "image": "nginx"}', 41), "the stream ended"],
  [frame("", 2 ** 32 - 1), "at most 8192 bytes"],
])("a bad request gets its cause, and does not reach the cluster (%#)", async (bytes, cause) => {
  const call = vi.fn();
  expect(await sendToExample({ call, text: call }, bytes)).toEqual({
    success: false,
    message: expect.any(String),
    error: expect.stringContaining(cause),
  });
  expect(call).not.toHaveBeenCalled();
});

test("a failed request for the status has the fields of a status, and its error is shortened", async () => {
  const call = () => Promise.reject(new Error("é".repeat(9_000)));
  expect(await sendToExample({ call, text: call }, frame('{"action": "status"}'))).toEqual({
    success: false,
    total_members: 0,
    connected_count: 0,
    members: [],
    error: expect.stringContaining("éé"),
  });
});
