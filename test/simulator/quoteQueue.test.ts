import { setImmediate as settle } from "node:timers/promises";
import { expect, test } from "vitest";
import { createApp } from "../../simulator/src/app.ts";
import { queryFields } from "../../simulator/src/http/fields.ts";
import { createInstance } from "../../simulator/src/instance.ts";
import { guestMethod } from "../../simulator/src/methods/guest.ts";
import { createQuoteQueue } from "../../simulator/src/quoteQueue.ts";
import { call, settings, startTestSimulator } from "./support.ts";

/** An agent whose quotes take until the test ends them. */
async function createHeldAgent() {
  const underWay: (() => void)[] = [];
  const app = await createApp(settings());
  const instance = {
    ...(await createInstance(app, "node1")),
    quoteQueue: createQuoteQueue(() => new Promise((resolve) => underWay.push(resolve))),
  };
  const finished: string[] = [];
  return {
    underWay,
    finished,
    async call(...names: readonly string[]) {
      for (const name of names) {
        const method = guestMethod(name, app.settings.agentVersion);
        const result = method(instance, queryFields(new URLSearchParams()));
        void Promise.resolve(result).then(() => finished.push(name));
      }
      await settle();
    },
    async endQuote() {
      underWay.shift()?.();
      await settle();
    },
  };
}

test("an agent makes one quote at a time, and Info needs one too", async () => {
  const agent = await createHeldAgent();
  await agent.call("GetQuote", "Info", "Attest");
  for (const finished of [[], ["GetQuote"], ["GetQuote", "Info"]]) {
    expect(agent.finished).toEqual(finished);
    expect(agent.underWay).toHaveLength(1);
    await agent.endQuote();
  }
  expect(agent.finished).toEqual(["GetQuote", "Info", "Attest"]);
});

test("GetKey does not wait for a single quote", async () => {
  const agent = await createHeldAgent();
  await agent.call("GetQuote", "GetKey");
  expect(agent.finished).toEqual(["GetKey"]);
});

test("GetKey waits for three of four quotes, as with dstack's agent on two processors", async () => {
  const agent = await createHeldAgent();
  await agent.call("GetQuote", "GetQuote", "GetQuote", "GetQuote", "GetKey");
  await agent.endQuote();
  await agent.endQuote();
  expect(agent.finished).not.toContain("GetKey");
  await agent.endQuote();
  expect(agent.finished.toSorted()).toEqual(["GetKey", "GetQuote", "GetQuote", "GetQuote"]);
});

test("a running simulator with slow quotes responds to a later GetKey first", async () => {
  const { socket } = await startTestSimulator({ quoteMs: 60_000 });
  const quote = call(socket, "/GetQuote").then(
    () => "a quote",
    () => "stopped",
  );
  for (let round = 0; round < 3; round += 1)
    expect(await Promise.race([quote, call(socket, "/GetKey")])).toMatchObject({ status: 200 });
});
