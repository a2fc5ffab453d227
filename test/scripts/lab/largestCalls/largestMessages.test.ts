import { expect, test } from "vitest";
import { calls } from "../../../../node/src/http/etcd/api.ts";
import { rangeRequest, txnRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { largestMessages } from "../../../../scripts/lab/largestCalls/largestMessages.ts";

test("the largest messages of every method can be decoded", () => {
  for (const { request } of Object.values(calls)) {
    for (const { make } of largestMessages(request)) {
      expect(() => decode(request, encode(request, make(1_000)))).not.toThrow();
    }
  }
});

test("each alternative of a choice is generated once", () => {
  const shapes = [...largestMessages(rangeRequest)].map(({ shape }) => shape);
  const targets = shapes.filter((shape) => shape.includes("sort_target"));
  expect(targets).toHaveLength(4);
});

test("a recursive message is nested as deeply as allowed", () => {
  const deep = [...largestMessages(txnRequest)].find(({ shape }) => shape === "deep");
  const text = JSON.stringify(deep?.make(0));
  expect(text.split("request_txn").length).toBeGreaterThan(120);
});
