/** A cluster whose deployments are controlled by an account on its chain. */

import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { parseDeploymentBookEvent } from "../../../node/src/optional/deployments/book.ts";
import type { ChainEvent } from "../../../node/src/services/events/handlers.ts";
import { openOutbox } from "../../../scripts/contracts/outbox.ts";
import { deploymentBookAbi } from "../../../scripts/optional/contracts/deploymentBook.abi.ts";
import { reserveLocation, startArgs } from "../../scripts/local/start/command.ts";
import { getJson } from "../../support/clients.ts";
import { runCliJson } from "../../support/commandLine.ts";
import { patienceMs } from "../../support/patience.ts";

const run = (...args: readonly string[]) => runCliJson<Record<string, string>>(args);

test("members apply the deploy, scale and remove calls of the deployment book's owner in order", async () => {
  const place = await reserveLocation(1);
  const started = await run("start", ...startArgs(place, "--nodes", "1", "--detach"));
  const { deploymentBook: book = "", owner = "", rpcUrl = "" } = started;
  const at = ["--data-dir", place.dataDir];
  expect(await run("status", ...at)).toMatchObject({ deploymentBook: book });
  const follow = ["deployment", "book", ...at, "--key", join(place.dataDir, "any.key")];
  const url = `http://127.0.0.1:${place.basePort}/api/v1`;
  const followed = () => getJson(`${url}/events/sources/deploymentbook`);
  // `start` has the members follow it. While it is unused, it gives way to another owner's.
  expect(await followed()).toMatchObject({ address: book });
  const { book: other } = await run(...follow, "--owner", `0x${"0e".repeat(20)}`);
  expect(await followed()).toMatchObject({ address: other });
  await fetch(`${url}/events/sources/deploymentbook`, { method: "DELETE" });
  await expect.poll(() => followed().catch(() => null)).toBeNull();
  expect(await run(...follow)).toEqual({ book, owner });
  expect(await run(...follow)).toEqual({ book, owner });

  const image = `shop@sha256:${"4f".repeat(32)}`;
  const outbox = await openOutbox(createRpcEndpoint(rpcUrl, 0, patienceMs), owner);
  const call = (name: "deploy" | "setReplicas" | "remove", ...args: unknown[]) => {
    const data = AbiFunction.encodeData(
      AbiFunction.fromAbi(deploymentBookAbi, name),
      args as never,
    );
    return outbox.send(name, { to: book, data, gas: 500_000n });
  };
  const running = () => getJson<readonly object[]>(`${url}/deployments`);
  const patience = { timeout: 60_000, interval: 200 };
  const spec = { ports: [{ port: 80 }] };
  await call("deploy", "shop", image, 2, JSON.stringify(spec));
  await call("setReplicas", "shop", 3);
  const shop = {
    name: "shop",
    by: "contract",
    image,
    spec: { replicas: 3, ports: [{ port: 80 }] },
  };
  await expect.poll(running, patience).toMatchObject([shop]);
  await call("remove", "shop");
  await expect.poll(running, patience).toEqual([]);
  const events = `${url}/events?source=deploymentbook`;
  const fetchEvents = async () =>
    (await getJson<readonly ChainEvent[]>(events)).map(parseDeploymentBookEvent).reverse();
  await expect.poll(fetchEvents, patience).toEqual([
    null, // Its first owner.
    { kind: "deploy", name: "shop", image, replicas: 2, spec },
    { kind: "scale", name: "shop", replicas: 3 },
    { kind: "remove", name: "shop" },
  ]);
});
