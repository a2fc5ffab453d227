import { expect, test } from "vitest";
import { calls } from "../../../../node/src/http/etcd/api.ts";
import { rangeRequest, txnRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { largestMessages } from "../../../../scripts/lab/largestCalls/largestMessages.ts";

test("every method has messages that its reader takes", () => {
  for (const { request } of Object.values(calls)) {
    for (const { make } of largestMessages(request)) {
      expect(() => decode(request, encode(request, make(1_000)))).not.toThrow();
    }
  }
});

test("a choice is made in each way once", () => {
  const shapes = [...largestMessages(rangeRequest)].map(({ shape }) => shape);
  const targets = shapes.filter((shape) => shape.includes("sort_target"));
  expect(targets).toHaveLength(4);
});

test("a message that can be in itself is so as often as is allowed", () => {
  const deep = [...largestMessages(txnRequest)].find(({ shape }) => shape === "deep");
  const text = JSON.stringify(deep?.make(0));
  expect(text.split("request_txn").length).toBeGreaterThan(120);
});
