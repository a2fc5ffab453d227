import * as AbiEvent from "ox/AbiEvent";
import * as AbiParameters from "ox/AbiParameters";
import { expect, test } from "vitest";
import { parseDeploymentBookEvent } from "../../../../node/src/optional/deployments/book.ts";
import { createLogDecoder, eventsByTopic } from "../../../../node/src/services/events/abi.ts";
import type { ChainEvent } from "../../../../node/src/services/events/handlers.ts";
import { deploymentBookAbi } from "../../../../scripts/optional/contracts/deploymentBook.abi.ts";

const read = createLogDecoder(eventsByTopic(deploymentBookAbi));
const eventPosition: Omit<ChainEvent, "name" | "args"> = {
  source: "deploymentbook",
  nth: 1,
  contract: "0x00",
  block: 1,
  blockHash: "0x00",
  transaction: "0x00",
  logIndex: 0,
  state: "confirmed",
};

/** An event as members report it from the log that the contract writes. */
function createEvent(
  name: "ImageDeployment" | "ReplicasChanged" | "ImageRemoved",
  ...args: unknown[]
) {
  const event = AbiEvent.fromAbi(deploymentBookAbi, name);
  const data = AbiParameters.encode(event.inputs as AbiParameters.AbiParameters, args as never);
  return { ...eventPosition, ...read({ topics: [AbiEvent.getSelector(event)], data }) };
}

const image = `ghcr.io/dao/shop@sha256:${"4f".repeat(32)}`;

test("each contract event is parsed into a deployment change", () => {
  const spec = { ports: [{ port: 80 }], env: { KEY: { sealed: "…" } } };
  const deploy = { kind: "deploy", name: "shop", image, replicas: 2 };
  expect(
    parseDeploymentBookEvent(
      createEvent("ImageDeployment", "shop", image, 2, JSON.stringify(spec)),
    ),
  ).toEqual({ ...deploy, spec });
  expect(parseDeploymentBookEvent(createEvent("ImageDeployment", "shop", image, 2, ""))).toEqual({
    ...deploy,
    spec: {},
  });
  expect(parseDeploymentBookEvent(createEvent("ReplicasChanged", "shop", 0))).toEqual({
    kind: "scale",
    name: "shop",
    replicas: 0,
  });
  expect(parseDeploymentBookEvent(createEvent("ImageRemoved", "shop"))).toEqual({
    kind: "remove",
    name: "shop",
  });
});

test.each(["{", "[1]", "null", '"text"', "[".repeat(4_096)])(
  "a spec that is not a JSON object is unreadable, with a reason: %.9s",
  (spec) => {
    expect(
      parseDeploymentBookEvent(createEvent("ImageDeployment", "shop", image, 2, spec)),
    ).toEqual({
      kind: "unreadable",
      name: "shop",
      reason: "ImageDeployment: spec: expected an object in JSON, or nothing",
    });
  },
);

test("an event whose arguments could not be decoded is unreadable, with a reason", () => {
  const event: ChainEvent = { ...eventPosition, name: "ImageRemoved", args: null };
  expect(parseDeploymentBookEvent(event)).toEqual({
    kind: "unreadable",
    name: null,
    reason: expect.stringMatching(/^ImageRemoved: .*expected object/),
  });
});

test("an ownership transfer changes no deployment", () => {
  const args = { previousOwner: "0x00", newOwner: "0x01" };
  expect(
    parseDeploymentBookEvent({ ...eventPosition, name: "OwnershipTransferred", args }),
  ).toBeNull();
  expect(parseDeploymentBookEvent({ ...eventPosition, name: "toString", args })).toBeNull();
});
